sasl_sources = files(
  'credentials.cc',
  'digest_fields.cc',
  'digest_md5.cc',
  'digest_users.cc',
  'gssapi.cc',
  'jaas.cc',
  'kerberos.cc',
  'login.cc',
  'passwords.cc',
  'user_lines.cc',
)
