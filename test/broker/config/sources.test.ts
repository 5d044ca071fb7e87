// Tests what happens before a setting is parsed: the encoding of the file, an empty file, the environment variables of
// container images, and placeholders that were not replaced by a host name.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { decodeText, readSettingsFile } from '../../../broker/config/sources/file-text.ts'
import { isPlaceholder } from '../../../broker/config/sources/placeholders.ts'
import { loadStartSettings } from '../../../broker/config/start-settings.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'

const TEXT = '# Lager in Köln\r\nlog.dirs=/srv/Bücher\r\nnum.partitions=6\r\n'
const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const swapped = (text: string) => utf16(text).swap16()

test('a settings file is read in UTF-8 and in marked UTF-16', async t => {
  const files: [string, Buffer][] = [
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a mark', Buffer.from(`\ufeff${TEXT}`)],
    ['UTF-16 LE with a mark', utf16(`\ufeff${TEXT}`)],
    ['UTF-16 BE with a mark', swapped(`\ufeff${TEXT}`)],
    [
      'Latin-1 in a comment',
      Buffer.concat([Buffer.from('# C:\\kafka\\\r\n# \xe9t\xe9 \x93\r\n', 'latin1'), Buffer.from(TEXT)])
    ]
  ]
  for (const [name, bytes] of files) {
    const { config, warnings } = loadConfig({ file: readSettingsFile('lager.properties', bytes) })
    t.equal(config.dataDirectory, '/srv/Bücher', name)
    t.equal(config.get('num.partitions'), 6, name)
    t.strictSame(warnings, [], name)
  }
  t.equal(decodeText(Buffer.from('\ufffd'), 'f'), '\ufffd', 'the replacement character is valid text')
})

test('a file that is not a settings file is refused, and the error says why', async t => {
  const refused: [Buffer, RegExp][] = [
    [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /UTF-32/],
    [Buffer.concat([utf16('\ufeffnode.id=1'), Buffer.from([0x0a])]), /line 1 is not valid UTF-16LE/],
    [Buffer.from([0x7f, 0x45, 0x4c, 0x46, 0, 1, 1, 0, 0, 0]), /binary/],
    [utf16(TEXT), /UTF-16 without a byte order mark/],
    [swapped(TEXT), /UTF-16 without a byte order mark/],
    [Buffer.from(TEXT, 'latin1'), /^settings file f.properties: line 2 is not valid UTF-8; save it as UTF-8$/],
    [Buffer.from('ssl.key.password=a\\\r\n#\xe9', 'latin1'), /line 2 is not valid UTF-8/]
  ]
  for (const [bytes, message] of refused)
    t.throws(() => readSettingsFile('f.properties', bytes), { code: 'ERR_CONFIG', message })
  t.throws(() => decodeText(Buffer.from('#\xe9', 'latin1'), 'password'), /line 1/, 'a secret has no comments')
})

test('a file without any known setting is refused, and quotation marks in a value cause a warning', async t => {
  const load = (text: string, set: string[] = []) => loadConfig({ file: { path: 'f', text }, set })
  const message = /^f:2: this file contains no known setting; the first is '\{'/
  t.throws(() => load('\n{ "node.id": 1 }\n"num.partitions": 3'), { code: 'ERR_CONFIG', message })
  t.throws(() => load('# nothing'), { code: 'ERR_CONFIG', message: /f: it has no settings/ })
  t.equal(
    load('# nothing', ['node.id=4']).config.nodeId,
    4,
    'a file without settings is accepted if there are settings elsewhere'
  )
  t.strictSame(load('log.dirs=/data/\x24{NODE}').warnings, [
    'f:1: log.dirs: \x24{NODE} is used literally, because no provider in config.providers replaces it'
  ])
  t.strictSame(load('log.dirs="/data"').warnings, ['f:1: log.dirs: the quotation marks are part of the value'])
})

test('a settings value with a trailing comment, quotation marks or single backslashes causes a warning', async t => {
  const warningsFor = (text: string) => loadConfig({ file: { path: 'f', text } }).warnings
  shows(t, warningsFor('log.dirs=/data # on the large disk'), [/^f:1: log.dirs: the # and what follows are part/])
  shows(t, warningsFor('log.dirs=\u201c/data\u201d'), [/quotation marks are part of the value/])
  shows(t, warningsFor('log.dirs=D:\\kafka\\logs'), [/it is read as D:kafkalogs; write \/ or \\\\ instead/])
  for (const sound of [
    'log.dirs=/data#1',
    'log.dirs=D:/kafka',
    'log.dirs=D:\\\\kafka',
    '# log.dirs=/data # old\nnode.id=1'
  ]) {
    t.strictSame(warningsFor(sound), [], sound)
  }
})

test('environment variables of container images set the corresponding settings', async t => {
  const env = {
    KAFKA_CFG_NUM_PARTITIONS: '5',
    KAFKA_CFG_LOG_DIRS: '/bitnami/kafka/data',
    KAFKA_LOG_DIRS: '/var/lib/kafka',
    KAFKA_ENABLE_KRAFT: 'yes',
    KAFKA_KRAFT_CLUSTER_ID: 'third',
    CLUSTER_ID: ''
  }
  const { config, warnings } = loadConfig({ env })
  t.strictSame(warnings, [])
  t.equal(config.get('num.partitions'), 5)
  t.equal(config.dataDirectory, '/var/lib/kafka', 'KAFKA_LOG_DIRS takes precedence over KAFKA_CFG_LOG_DIRS')
  const cluster = (more: Record<string, string>, set: string[] = []) =>
    loadConfig({ env: { ...env, ...more }, set }).config.get('moldau.cluster.id')
  t.equal(cluster({}), 'third')
  t.equal(cluster({ KAFKA_CLUSTER_ID: 'second' }), 'second')
  t.equal(cluster({ KAFKA_CLUSTER_ID: 'second', CLUSTER_ID: 'first' }), 'first')
  t.equal(cluster({ CLUSTER_ID: 'first', MOLDAU_CLUSTER_ID: 'own' }), 'own')
  t.equal(cluster({ CLUSTER_ID: 'first' }, ['moldau.cluster.id=flag']), 'flag')
  const other = loadConfig({ env: { CLUSTER_ID: 'production, west' } })
  t.equal(other.config.get('moldau.cluster.id'), null)
  shows(t, other.warnings, [/^CLUSTER_ID: ignored as the id of the cluster; /])
})

test('the environment variables that Kubernetes sets for Services are not read as settings', async t => {
  const address = 'tcp://10.3.0.12:9092'
  const services = ['KAFKA', 'MOLDAU', 'KAFKA_HEADLESS'].flatMap(name => [
    [`${name}_PORT`, address],
    [`${name}_PORT_9092_TCP`, address],
    [`${name}_PORT_9092_TCP_ADDR`, '10.3.0.12'],
    [`${name}_SERVICE_HOST`, '10.3.0.12'],
    [`${name}_SERVICE_PORT`, '9092'],
    [`${name}_SERVICE_PORT_CLIENTS`, '9092']
  ])
  t.strictSame(loadConfig({ env: Object.fromEntries(services) }).warnings, [])
  shows(t, loadConfig({ env: { KAFKA_PORT: '9092' } }).warnings, [/^KAFKA_PORT: unknown setting port/])
})

test('CLUSTER_ID sets the id of a new cluster, and is ignored if the directory already has a cluster id', async t => {
  const directory = temporaryDirectory()
  const load = (set: string[] = []) =>
    loadStartSettings({ env: { CLUSTER_ID: 'wanted' }, set: [`log.dirs=${directory}`, ...set] })
  t.equal((await load()).config.get('moldau.cluster.id'), 'wanted')
  const write = (id: string) =>
    writeFileSync(join(directory, 'meta.properties'), `version=1\nnode.id=1\ncluster.id=${id}\n`)
  mkdirSync(directory, { recursive: true })
  write('wanted')
  t.strictSame((await load()).warnings, [])
  write('found')
  const { config, warnings } = await load()
  t.equal(config.get('moldau.cluster.id'), null)
  t.strictSame(warnings, ['CLUSTER_ID=wanted: without effect; the data directory belongs to cluster found'])
  t.equal(
    (await load(['moldau.cluster.id=flag'])).config.get('moldau.cluster.id'),
    'flag',
    'moldau.cluster.id takes precedence over CLUSTER_ID'
  )
})

test('placeholders for host names are recognised, and no real host name is taken for a placeholder', async t => {
  const open = [
    '\x24{HOST_IP}',
    '$(hostname)',
    '_{HOSTNAME_COMMAND}',
    '%HOST%',
    '<your-ip>',
    '{{ host }}',
    '{host}',
    '@HOST@'
  ]
  const named = ['YOUR_HOST', 'your-ip', 'your.domain.com', 'kafka.your-domain.example', 'yourhostname', 'HOST_IP']
  const others = ['DOCKER_HOST_IP', 'HOSTNAME', 'change-me', 'CHANGEME', 'x.x.x.x', 'xxx.xxx.xxx.xxx']
  const templates = ['__HOST__', 'INSERT_IP_HERE', 'ENTER-YOUR-IP', 'todo', 'undefined', 'null']
  for (const host of [...open, ...named, ...others, ...templates]) t.ok(isPlaceholder(host), host)
  const real = [
    '',
    'localhost',
    '192.168.0.7',
    'kafka_1',
    'my-host',
    'DESKTOP-7KQ2',
    'SRV_KAFKA01',
    'fe80::1%eth0',
    '::1'
  ]
  const names = [
    'your-move.example',
    'yourkit.example',
    'broker-0.kafka.svc.cluster.local',
    'xn--kln-sna.example',
    'köln',
    'null.example',
    'ship_01_'
  ]
  for (const host of [...real, ...names]) t.notOk(isPlaceholder(host), host)
  for (const host of ['{{ host }}', '\x24{HOST:-localhost}', '$(hostname -i)']) {
    const set = [`advertised.listeners=PLAINTEXT://${host}:9092`]
    const message = new RegExp(`${host.replace(/[^\w ]/g, '\\$&')} is a placeholder`)
    t.throws(() => loadConfig({ set }), { code: 'ERR_CONFIG', message })
  }
})
