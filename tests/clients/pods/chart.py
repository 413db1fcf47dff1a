"""Renders the chart without Helm, and writes the generated files in conf/kubernetes.

After a change to the chart or to the alert rules, run `python3 -m pods.chart` in tests/clients.
"""

import atexit
import functools
import json
import pathlib
import re
import subprocess

if __name__ == '__main__':
    import harness.server  # noqa: F401 (it adds tools/lib to the path)
    from external_programs import enter_python_environment
    enter_python_environment()

import jsonschema
import yaml

from go_client.build import GoProgram
from harness.server import REPOSITORY

MANIFESTS = REPOSITORY / 'conf/kubernetes'
CHART = MANIFESTS / 'chart'
NAMESPACE = 'topo'
GENERATED = '# This file is generated from {}. Change your copy as you like.\n'


class Refused(Exception):
    """Helm would fail with this message."""


@functools.cache
def renderer():
    program = GoProgram(pathlib.Path(__file__).parent)
    atexit.register(program.remove)
    return program.path


def merged(defaults, values):
    result = dict(defaults)
    for key, value in values.items():
        if value is None:
            result.pop(key, None)
        elif isinstance(value, dict) and isinstance(defaults.get(key), dict):
            result[key] = merged(defaults[key], value)
        else:
            result[key] = value
    return result


def render_files(name, values=None, revision=1, cluster=(), api_versions=()):
    """Returns the text of each template. `cluster` holds the objects that exist."""
    values = merged(yaml.safe_load((CHART / 'values.yaml').read_text()), values or {})
    try:
        jsonschema.validate(values, json.loads((CHART / 'values.schema.json').read_text()))
    except jsonschema.ValidationError as error:
        raise Refused(f'{".".join(map(str, error.absolute_path))}: {error.message}') from None
    done = subprocess.run([renderer(), CHART], input=json.dumps({
        'Values': values,
        'Chart': {'AppVersion': yaml.safe_load((CHART / 'Chart.yaml').read_text())['appVersion']},
        'Release': {'Name': name, 'Namespace': NAMESPACE, 'Revision': revision,
                    'IsInstall': revision == 1, 'IsUpgrade': revision > 1},
        'APIVersions': dict.fromkeys(api_versions, True),
        'Cluster': list(cluster),
    }), capture_output=True, text=True, timeout=300, check=False)
    if done.returncode:
        raise Refused(done.stderr)
    return json.loads(done.stdout)


def render(name, values=None, **options):
    """Returns the objects by (kind, name)."""
    files = render_files(name, values, **options)
    return {(each['kind'], each['metadata']['name']): each
            for file, text in files.items() if file.endswith('.yaml')
            for each in yaml.safe_load_all(text) if each}


def generated_files():
    """Returns their text by path."""
    files = {}
    for directory, name, cell in (('cell', 'topod-zone1', 'zone1'), ('global', 'topod-global', '')):
        values = {'cell': cell, 'tls': {'serverSecret': f'{name}-tls'}}
        text = render_files(name, values)['topod.yaml']
        # Kustomize sets the namespace and tag, and restarts pods after a change. TLS is optional.
        text = re.sub(r'image: "topod:.*"', 'image: topod', text)
        text = re.sub(r' *(annotations: .*checksum|imagePullPolicy|namespace: ).*\n', '', text)
        text = text.replace('-tls, defaultMode: 0440', '-tls, defaultMode: 0440, optional: true')
        files[MANIFESTS / directory / 'topod.yaml'] = GENERATED.format('the chart') + text
    backup = (MANIFESTS / 'cell/backup.yaml').read_text().replace('zone1', 'global')
    files[MANIFESTS / 'global/backup.yaml'] = GENERATED.format('cell/backup.yaml') + backup
    # A link would break when the chart is copied.
    alerts = (REPOSITORY / 'conf/prometheus/topod_alerts.yml').read_text()
    files[CHART / 'topod_alerts.yml'] = GENERATED.format('conf/prometheus') + alerts
    return files


if __name__ == '__main__':
    for path, content in generated_files().items():
        path.write_text(content)
