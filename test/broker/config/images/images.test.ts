// Tests the settings of a container that was written for the image of Apache Kafka, Confluent or Bitnami.
import { test } from 'tap'
import { parseFirstUsers } from '../../../../broker/security/first-users.ts'
import { parseJaasModules } from '../../../../broker/security/sasl/jaas.ts'
import { ACLS, listenersOf, load } from './container.ts'

const CLOSED = 'listeners=SSL://:9093\nssl.client.auth=required\n'
const MOUNTED = '/mnt/shared/config/server.properties'
const META = 'version=1\nnode.id=1\ncluster.id=abc\n'

test('the defaults of the image are below a file, a variable and a flag', async t => {
  const env = { MOLDAU_IMAGE_HTTP_LISTENER: ':8080', KAFKA_LISTENERS: '' }
  const plain = await load(env)
  t.strictSame(listenersOf(plain), ['PLAINTEXT PLAINTEXT :9092'])
  t.strictSame(
    [plain.config.dataDirectory, plain.config.get('moldau.http.listener'), plain.warnings],
    ['/data', ':8080', []]
  )
  const named = await load(env, { file: { path: 'a', text: `${CLOSED}log.dir=/srv\nmoldau.http.listener=off` } })
  t.strictSame(listenersOf(named), ['SSL SSL :9093'])
  t.strictSame([named.config.dataDirectory, named.config.get('moldau.http.listener')], ['/srv', 'off'])
  t.strictSame(listenersOf(await load({}, { overrides: ['listeners=SSL://:1', 'plug.in=1'] })), ['SSL SSL :1'])
  t.equal((await load({ KAFKA_LOG_DIR: '/srv' })).config.dataDirectory, '/srv')
})

test('a mounted file counts at each place of the other images', async t => {
  const directories = [
    '/mnt/shared/config',
    '/etc/kafka',
    '/etc/kafka/kraft',
    '/bitnami/kafka/config',
    '/opt/bitnami/kafka/config',
    '/opt/kafka/config'
  ]
  for (const path of [...directories.map(each => `${each}/server.properties`), '/etc/kafka/kafka.properties']) {
    const loaded = await load(
      {},
      { files: { [path]: Buffer.from(`\ufeff${CLOSED}`.replaceAll('\n', '\r\n'), 'utf16le') } }
    )
    t.strictSame(listenersOf(loaded), ['SSL SSL :9093'], path)
    t.equal(loaded.config.get('group.initial.rebalance.delay.ms'), 0, 'the defaults of a single node stay')
  }
  const partitions = async (path: string) =>
    (await load({ KAFKA_NUM_PARTITIONS: '2' }, { files: { [path]: 'num.partitions=3' } })).config.get('num.partitions')
  t.equal(await partitions(MOUNTED), 2)
  t.equal(await partitions('/bitnami/kafka/config/server.properties'), 3)
  const files = { '/bitnami/kafka/config/server.properties': 'listeners=PLAINTEXT://:9092' }
  await t.rejects(
    load({ KAFKA_CFG_LISTENERS: 'SSL://:9092' }, { files }),
    /^KAFKA_CFG_LISTENERS: listeners has no effect/
  )
})

test('a mounted file that is not read stops the start only if it may ask for security', async t => {
  const open = 'num.partitions=3'
  await t.rejects(load({}, { files: { [MOUNTED]: new Error('EACCES') } }), /server.properties: EACCES/)
  await t.rejects(load({}, { files: { [`${MOUNTED}/x`]: '' } }), /it is a directory/)
  await t.rejects(
    load({}, { files: { '/mnt/shared/config/broker.properties': ACLS } }),
    /broker.properties asks for ACLs/
  )
  await t.rejects(load({}, { files: { [MOUNTED]: open, '/etc/kafka/server.properties': CLOSED } }), /asks for TLS/)
  await t.rejects(load({}, { file: { path: 'a', text: open }, files: { [MOUNTED]: CLOSED } }), /a is read instead/)
  const files = {
    [MOUNTED]: '# nothing\n',
    '/etc/kafka/client.properties': 'security.protocol=SSL\nssl.keystore.location=/a',
    '/etc/kafka/log4j.properties': 'log4j.rootLogger=INFO',
    '/etc/kafka/admin.properties': new Error('EACCES')
  }
  t.strictSame((await load({}, { files })).warnings, [])
  await t.resolves(load({}, { files: { [MOUNTED]: 'zookeeper.connect=zoo:2181' } }))
  const two = await load({}, { files: { [MOUNTED]: CLOSED, '/etc/kafka/server.properties': open } })
  t.strictSame(two.warnings, [`/etc/kafka/server.properties is not read; ${MOUNTED} is read instead`])
})

test('listeners follow from the advertised listeners and the voters', async t => {
  const two = { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092, PLAINTEXT_HOST://[::1]:9092' }
  const clients = ['PLAINTEXT PLAINTEXT :29092', 'PLAINTEXT_HOST PLAINTEXT :9092']
  t.strictSame(listenersOf(await load(two)), clients)
  const voter = { KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER', KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka:29093' }
  t.strictSame(listenersOf(await load({ ...two, ...voter })), [...clients, 'CONTROLLER PLAINTEXT :29093'])
  for (const [name, text, ports] of [
    ['KAFKA_ADVERTISED_LISTENERS', 'PLAINTEXT://localhost:19092', [19092, 9092]],
    ['KAFKA_ADVERTISED_LISTENERS', 'PLAINTEXT://:19092', [9092, null]],
    ['KAFKA_CFG_ADVERTISED_LISTENERS', 'PLAINTEXT://localhost:19092', [9092, null]],
    ['KAFKA_ADVERTISED_LISTENERS', 'SSL://localhost:19092', [19092, null]]
  ] as const) {
    const { config } = await load({ [name]: text })
    t.strictSame([config.listeners[0]?.port, config.get('moldau.second.port')], ports, `${name}=${text}`)
  }
})

test('the default listener is not opened if variables ask for TLS or logins', async t => {
  for (const name of ['KAFKA_CLIENT_PASSWORDS', 'KAFKA_SSL_KEYSTORE_FILENAME', 'KAFKA_SASL_ENABLED_MECHANISMS']) {
    await t.rejects(load({ [name]: 'PLAIN' }), new RegExp(`^${name}: without effect on the default listener`))
    await t.resolves(load({ [name]: 'PLAIN', KAFKA_LISTENERS: 'PLAINTEXT://:9092' }))
  }
  await t.rejects(load({ ALLOW_PLAINTEXT_LISTENER: 'no' }), /forbids the listener PLAINTEXT/)
})

test('the data go to the mounted volume, and stay where they are', async t => {
  const place = async (...given: Parameters<typeof load>) => {
    const { config, warnings } = await load(...given)
    return [config.dataDirectory, ...warnings]
  }
  t.strictSame(await place({}, { volumes: ['/var/lib/kafka'] }), ['/var/lib/kafka/data'])
  t.strictSame(await place({}, { volumes: ['/bitnami'] }), ['/bitnami/kafka/data'])
  t.strictSame(await place({}, { volumes: ['/tmp/kafka-logs'] }), ['/tmp/kafka-logs'])
  const files = { '/data/meta.properties': META }
  t.strictSame(await place({}, { files, volumes: ['/bitnami'] }), [
    '/data',
    'the volume /bitnami is not used; the data are in /data'
  ])
  t.strictSame(await place({}, { volumes: ['/kafka'] }), [
    '/data',
    'the volume /kafka is not used; the data are in /data'
  ])
  t.strictSame(await place({}, { files: { ...files, [MOUNTED]: 'log.dirs=/srv' } }), [
    '/data',
    `${MOUNTED}:1: log.dirs is without effect, because /data has data and /srv has none`
  ])
  t.strictSame(await place({ KAFKA_LOG_DIRS: '/srv' }, { files, volumes: ['/data'] }), [
    '/srv',
    '/srv is not on a volume, so its data are lost with the container; see KAFKA_LOG_DIRS',
    'the volume /data is not used; the data are in /srv'
  ])
})

test('variables name the files of stores and passwords', async t => {
  const env = {
    KAFKA_SSL_KEYSTORE_FILENAME: 'node.jks',
    KAFKA_SSL_KEYSTORE_CREDENTIALS: 'word',
    KAFKA_SSL_TRUSTSTORE_FILENAME: 'absent.jks',
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'absent'
  }
  const tls = { ...env, KAFKA_LISTENERS: 'SSL://:9093', KAFKA_SSL_KEY_PASSWORD_FILE: '/run/secrets/key' }
  const files = { '/etc/kafka/secrets/word': '\ufeffa b\r\n', '/run/secrets/key': 'c\n' }
  const { config, warnings } = await load(tls, { files })
  const keys = [
    'ssl.keystore.location',
    'ssl.keystore.password',
    'ssl.key.password',
    'ssl.truststore.location'
  ] as const
  t.strictSame([...keys.map(key => config.get(key)), warnings], ['/etc/kafka/secrets/node.jks', 'a b', 'c', null, []])
  await t.rejects(
    load({ ...tls, KAFKA_SSL_CLIENT_AUTH: 'required' }, { files }),
    /^KAFKA_SSL_TRUSTSTORE_CREDENTIALS: .*absent does not exist/
  )
  await t.rejects(load(tls), /^KAFKA_SSL_KEY_PASSWORD_FILE: /)
  await t.resolves(load({ ...env, KAFKA_LISTENERS: 'PLAINTEXT://:9092' }), 'a node without TLS needs no files')
})

test("Bitnami's certificates ask for client certificates unless a variable says otherwise", async t => {
  const certs = '/bitnami/kafka/config/certs/kafka'
  const env = {
    KAFKA_CFG_LISTENERS: 'SSL://:1,SASL_SSL://:2',
    KAFKA_TLS_TYPE: 'pem',
    KAFKA_CLIENT_PASSWORDS: 'a',
    KAFKA_TLS_SASL_SSL_CLIENT_AUTH: 'none'
  }
  const key = { [`${certs}.keystore.pem`]: 'CHAIN\n', [`${certs}.keystore.key`]: 'KEY\n' }
  const { config, warnings } = await load(env, { files: { ...key, [`${certs}.truststore.pem`]: '' } })
  t.strictSame(
    ['SSL', 'SASL_SSL'].map(each => config.ofListener(each, 'ssl.client.auth')),
    ['required', 'none']
  )
  t.strictSame(
    [config.get('ssl.keystore.key'), config.get('ssl.truststore.location'), warnings],
    ['KEY', `${certs}.truststore.pem`, []]
  )
  await t.rejects(load(env, { files: key }), /need kafka.truststore.pem/)
  const file = { path: 'a', text: 'listeners=SSL://:1\nssl.keystore.location=/a.jks' }
  const fromFile = await load({}, { file, files: { [`${certs}.keystore.jks`]: '' } })
  t.equal(fromFile.config.get('ssl.client.auth'), 'none', 'a file with a key store of its own decides')
  const own = await load({
    KAFKA_CFG_LISTENERS: 'SASL_SSL://:2',
    KAFKA_CLIENT_PASSWORDS: 'a',
    KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required'
  })
  t.equal(own.config.ofListener('SASL_SSL', 'ssl.client.auth'), 'required')
})

test("Bitnami's users log in with PLAIN and SCRAM, and there is no default password", async t => {
  const env = {
    KAFKA_CFG_LISTENERS: 'INTERNAL://:1,CLIENT://:2,CONTROLLER://:3',
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: 'PLAIN',
    KAFKA_CLIENT_USERS: 'ann@shop;bob',
    KAFKA_CLIENT_PASSWORDS: 'a"1,b\\2',
    KAFKA_INTER_BROKER_PASSWORD: 'c,3',
    KAFKA_CONTROLLER_PASSWORD: 'd'
  }
  const { config, warnings } = await load(env)
  const optionsOf = (name: string) =>
    Object.fromEntries(parseJaasModules(config.ofListener(name, 'sasl.jaas.config', 'PLAIN')!, name)[0]!.options)
  const clients = { 'user_ann@shop': 'a"1', user_bob: 'b\\2' }
  t.strictSame(optionsOf('CLIENT'), clients)
  t.strictSame(optionsOf('INTERNAL'), { username: 'user', password: 'c,3', ...clients, user_user: 'c,3' })
  t.strictSame(optionsOf('CONTROLLER'), { username: 'controller_user', password: 'd', user_controller_user: 'd' })
  const users = await parseFirstUsers([config.get('moldau.first.users')!], '')
  t.strictSame(
    users.map(each => each.name),
    ['ann@shop', 'bob', 'user', 'ann@shop', 'bob', 'user']
  )
  t.strictSame(warnings, [])
  await t.rejects(load({ KAFKA_CFG_LISTENERS: 'SASL_PLAINTEXT://:1' }), /no default password/)
  await t.rejects(load({ ...env, KAFKA_CLIENT_PASSWORDS: '' }), /one password for each user/)
  await t.rejects(load({ ...env, KAFKA_CONTROLLER_PASSWORD: '', KAFKA_CONTROLLER_USER: 'x' }), /no default password/)
})

test('first voters are static without directory ids, and bootstrap servers with them', async t => {
  const env = { KAFKA_NODE_ID: '2', KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER' }
  const plain = await load({ ...env, KAFKA_INITIAL_CONTROLLERS: '1@a:9093,2@b:9094' })
  t.strictSame(
    plain.config.voters.map(each => each.nodeId),
    [1, 2]
  )
  t.strictSame(listenersOf(plain), ['PLAINTEXT PLAINTEXT :9092', 'CONTROLLER PLAINTEXT :9094'])
  const { config } = await load({
    ...env,
    KAFKA_INITIAL_CONTROLLERS: `1@a:9093:${'Q'.repeat(22)},2@b:9094:${'g'.repeat(22)}`
  })
  t.strictSame([config.voters, config.bootstrapServers.map(each => each.host)], [[], ['a', 'b']])
})
