import java.util.EnumSet;
import org.apache.hadoop.hbase.ClusterMetrics;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Get;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Table;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;

/** HBase's client, for tables with one cell. The argument is the file hbase-site.xml. */
final class HBaseDriver extends Driver {
    /** The name of the row, the column family and the column. */
    private static final byte[] CELL = {'c'};

    private final Connection connection;
    private final Admin admin;

    private HBaseDriver(String site) throws Exception {
        var settings = HBaseConfiguration.create();
        settings.addResource(new org.apache.hadoop.fs.Path(site));
        connection = ConnectionFactory.createConnection(settings);
        admin = connection.getAdmin();
    }

    public static void main(String[] arguments) throws Exception {
        new HBaseDriver(arguments[0]).serve();
    }

    /** Returns the port of the active master, and the numbers of standbys and region servers. */
    String servers() throws Exception {
        ClusterMetrics cluster = admin.getClusterMetrics(EnumSet.of(ClusterMetrics.Option.MASTER,
                ClusterMetrics.Option.BACKUP_MASTERS, ClusterMetrics.Option.LIVE_SERVERS));
        return cluster.getMasterName().getPort() + " " + cluster.getBackupMasterNames().size()
                + " " + cluster.getLiveServerMetrics().size();
    }

    void createTable(String name) throws Exception {
        admin.createTable(TableDescriptorBuilder.newBuilder(TableName.valueOf(name))
                .setColumnFamily(ColumnFamilyDescriptorBuilder.of(CELL)).build());
    }

    void put(String name, String value) throws Exception {
        try (Table table = connection.getTable(TableName.valueOf(name))) {
            table.put(new Put(CELL).addColumn(CELL, CELL, value.getBytes()));
        }
    }

    String get(String name) throws Exception {
        try (Table table = connection.getTable(TableName.valueOf(name))) {
            return new String(table.get(new Get(CELL)).value());
        }
    }
}
