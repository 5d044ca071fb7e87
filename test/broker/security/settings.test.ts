// Tests typical security settings of Kafka installations, and the errors for settings that cannot work.
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { readServerSection } from '../../../broker/security/sasl/jaas-file.ts'
import { format } from '../../../broker/startup/format.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { withSlashes } from '../../systems.ts'
import {
  connectWith,
  keyStoreOf,
  linesOf,
  ofBroker,
  PLAIN_MODULE,
  passwordLogin,
  SCRAM_MODULE,
  type Settings,
  secureWorld,
  userOf
} from './login-fixture.ts'

const SCRAM = { 'sasl.enabled.mechanisms': 'SCRAM-SHA-256' }
const OAUTH = { 'sasl.enabled.mechanisms': 'OAUTHBEARER' }
const KEYS = keyStoreOf(ofBroker)
const PROVIDER = 'org.apache.kafka.common.config.provider'
const placeholder = (inner: string): string => `$\{${inner}}`

test('a broker does not start with security settings that it cannot honour', async t => {
  const cases: [protocol: string, Settings, RegExp][] = [
    ['SSL', {}, /listener SECURE: TLS needs ssl.keystore.location/],
    [
      'SSL',
      { 'ssl.keystore.location': '/absent/a.jks' },
      /ssl.keystore.location=\/absent\/a.jks: the file does not exist/
    ],
    ['SSL', { 'ssl.keystore.key': ofBroker.key }, /needs ssl.keystore.certificate.chain/],
    ['SSL', { ...KEYS, 'ssl.enabled.protocols': 'TLSv1' }, /expected TLSv1.2, TLSv1.3/],
    ['SSL', { ...KEYS, 'ssl.cipher.suites': 'TLS_NONE' }, /TLS_NONE is not available/],
    ['SSL', { ...KEYS, 'listener.name.secure.ssl.client.auth': 'yes' }, /listener.name.secure.ssl.client.auth=yes/],
    ['SSL', { ...KEYS, 'ssl.client.auth': 'required' }, /ssl.client.auth=required needs ssl.truststore.location/],
    ['SSL', { ...KEYS, 'ssl.client.auth': 'requested' }, /ssl.client.auth=requested needs ssl.truststore.location/],
    ['SASL_SSL', { ...KEYS, ...SCRAM, 'listener.name.secure.ssl.client.auth': 'required' }, /needs ssl.truststore/],
    ['SSL', { ...KEYS, 'principal.builder.class': 'com.example.Builder' }, /Java classes cannot be loaded/],
    ['SSL', { ...KEYS, 'security.inter.broker.protocol': 'SASL_SSL' }, /no advertised listener has this protocol/],
    ['SASL_PLAINTEXT', {}, /Kerberos .* is not supported; use one of PLAIN/],
    ['SASL_PLAINTEXT', { ...SCRAM, 'sasl.server.callback.handler.class': 'com.example.Ldap' }, /Java classes/],
    [
      'SASL_PLAINTEXT',
      { ...SCRAM, 'moldau.first.users': 'SCRAM-SHA-256=[name=a]' },
      /moldau.first.users, user 1: expected/
    ],
    ['SASL_PLAINTEXT', OAUTH, /OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url/],
    [
      'SASL_PLAINTEXT',
      { ...OAUTH, 'sasl.oauthbearer.jwks.endpoint.url': 'file:/k' },
      /needs sasl.oauthbearer.expected.audience/
    ]
  ]
  for (const [protocol, settings, message] of cases) {
    await t.rejects(secureWorld(t, protocol, settings), { code: 'ERR_CONFIG', message }, message.source)
  }
})

test('a listener.name.* setting causes a warning if the listener name is unknown or in upper case', async t => {
  const { warnings } = loadConfig({
    set: ['plaintext', 'PLAINTEXT', 'other'].map(name => `listener.name.${name}.ssl.client.auth=required`)
  })
  shows(t, warnings, {
    length: 2,
    0: /without effect: listener.name.PLAINTEXT/,
    1: /without effect: listener.name.other/
  })
})

test("users come from the listener's section of the JAAS file that KAFKA_OPTS names", async t => {
  const text = `KafkaServer { ${PLAIN_MODULE} user_a="1"; };\nsecure.KafkaServer { ${SCRAM_MODULE}; ${PLAIN_MODULE} user_b="2"; };`
  const path = `${temporaryDirectory({ 'jaas.conf': text })}/jaas.conf`
  const { config } = loadConfig({ env: { KAFKA_OPTS: `-Xss1m -Djava.security.auth.login.config=${path} -Dx=y` } })
  t.equal(config.get('moldau.jaas.file'), path)
  const world = await secureWorld(t, 'SASL_PLAINTEXT', { 'sasl.enabled.mechanisms': 'PLAIN', 'moldau.jaas.file': path })
  t.equal(await userOf(connectWith(world, passwordLogin('PLAIN', 'b', '2'))), 'b')
  await t.rejects(connectWith(world, passwordLogin('PLAIN', 'a', '1')))
})

test('PLAIN users come from all entries of a section, and the first entry with a user decides', async t => {
  const entries = [`${SCRAM_MODULE} username="n" password="0" user_c="4"`, `${PLAIN_MODULE} user_a="1"`]
  const text = `KafkaServer {\r\n${entries.join(';\r\n')};\r\n${PLAIN_MODULE} user_a="2" user_b="ü";\r\n};`
  for (const bytes of [
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    Buffer.concat([Buffer.from('// K\xf6ln\r\n', 'latin1'), Buffer.from(text)])
  ]) {
    await t.test('in this encoding', async t => {
      const world = await secureWorld(t, 'SASL_PLAINTEXT', {
        'sasl.enabled.mechanisms': 'PLAIN',
        'inter.broker.listener.name': 'SECURE',
        'sasl.mechanism.inter.broker.protocol': 'PLAIN',
        'moldau.jaas.file': pathToFileURL(`${temporaryDirectory({ 'jaas.conf': bytes })}/jaas.conf`).href
      })
      const logIn = ([name, password]: string) =>
        userOf(connectWith(world, passwordLogin('PLAIN', name!, password!))).catch(() => null)
      t.strictSame(await Promise.all(['a1', 'a2', 'bü', 'c4', 'n0'].map(logIn)), ['a', null, 'b', null, null])
      t.match(
        world.broker.services.security.interBrokerProperties().get('sasl.jaas.config'),
        'username="n" password="0"'
      )
    })
  }
})

test('a placeholder in a JAAS file stands for a system property, and never for itself', async t => {
  const text = `KafkaServer { M required user_a="${placeholder('one')}-${placeholder('two')}"; };`
  const read = (options: string) =>
    readServerSection({ readFile: async () => Buffer.from(text) }, 'f', 'A', { KAFKA_OPTS: options })
  t.equal((await read('-Xss1m -Done=1 -Dtwo="2"'))[0]?.options.get('user_a'), '1-2')
  await t.rejects(read('-Done=1'), { code: 'ERR_CONFIG', message: /^f: user_a has a placeholder that no -D/ })
})

test('PLAIN without users starts with a warning, and admits nobody', async t => {
  const world = await secureWorld(t, 'SASL_PLAINTEXT', {
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.secure.plain.sasl.jaas.config': `${PLAIN_MODULE} username="a" password="1";`
  })
  shows(t, linesOf(world, 'settings'), [
    { warning: /nobody can authenticate with PLAIN; .*secure.plain.sasl.jaas.config/ }
  ])
  await t.rejects(connectWith(world, passwordLogin('PLAIN', 'a', '1')), { code: 'ERR_AUTHENTICATION' })
})

test('config.providers take values from a file, a directory and the environment', async t => {
  const directory = temporaryDirectory({ 'all.properties': 'store=one\n', store: 'two\n' })
  const providers = ['File', 'Directory', 'EnvVar'].map(
    name => `config.providers.${name}.class=${PROVIDER}.${name}ConfigProvider`
  )
  const load = (...inner: string[]) =>
    loadConfig({
      env: { STORE: 'three' },
      set: ['config.providers=File,Directory,EnvVar', ...providers, `ssl.key.password=${inner.map(placeholder)}`]
    })
  const { config, warnings } = load(
    `File:${directory}/all.properties:store`,
    `Directory:${directory}:store`,
    'EnvVar:STORE'
  )
  t.strictSame([config.get('ssl.key.password'), warnings], ['one,two,three', []])
  t.throws(() => load('EnvVar:ABSENT'), /ssl.key.password: .* has no value/)
})

test('format --add-scram creates the first users, and moldau.first.users does not replace them', async t => {
  const directory = temporaryDirectory()
  const file = { path: 'server.properties', text: `node.id=1\nlog.dirs=${withSlashes(directory)}` }
  await format({
    file,
    clusterId: 'c',
    ignoreFormatted: false,
    standalone: true,
    addScram: ['SCRAM-SHA-256=[name="a",password="1,];2"]']
  })
  await t.test('the --add-scram password works, and the broker warns that it ignores moldau.first.users', async t => {
    const world = await secureWorld(t, 'SASL_PLAINTEXT', {
      ...SCRAM,
      'log.dirs': directory,
      'moldau.first.users': 'SCRAM-SHA-256=[name=a,password=3];SCRAM-SHA-256=[name=b,password=4]'
    })
    t.equal(await userOf(connectWith(world, passwordLogin('SCRAM-SHA-256', 'a', '1,];2'))), 'a')
    shows(t, linesOf(world, 'settings'), [{ warning: /does not create b,/ }])
  })
})
