// What `moldau secure` does to settings files and to the directory of secrets, at a first and at later runs.
// Runs alone: it changes the working directory.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { type Test, test } from 'tap'
import { editProperties } from '../../../../clients/operations/secure/properties-edit.ts'
import { makeCertificates, secure } from '../../../../clients/operations/secure/secure.ts'
import { readProperties } from '../../../../protocol/properties.ts'
import { temporaryDirectory } from '../../../harness/directories.ts'
import { shows } from '../../../harness/shows.ts'
import { isPrivate, needsUnix } from '../../../systems.ts'

const read = (path: string): string => readFileSync(path, 'utf8')
const valuesIn = (text: string) => Object.fromEntries(readProperties(text, 'test').map(each => [each.key, each.value]))
const certificate = (name: string): X509Certificate => new X509Certificate(read(`moldau-secrets/${name}.pem`))

/** Creates a temporary directory with these files, and changes the working directory to it. */
function enter(t: Test, files: Readonly<Record<string, string>> = {}): void {
  const before = process.cwd()
  const directory = temporaryDirectory()
  process.chdir(directory)
  t.teardown(() => {
    process.chdir(before)
  })
  for (const [name, text] of Object.entries(files)) writeFileSync(name, text)
}

function node(id: number): string {
  return `# Knoten ${id} in Köln
node.id=${id}
controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://:9092,\\
  CONTROLLER://:9093
advertised.listeners=PLAINTEXT://kafka-${id}.test:9092
`
}

test('editing a properties file changes only the given settings, and keeps comments and line endings', async () => {
  const lines = fc.array(fc.constantFrom('a=1', ' a : 2', 'b=x,\\\n  y', 'c=d:\\\\', 'd 4', '', '# a=5 \\', '! note'))
  const values = fc.option(fc.string({ unit: fc.constantFrom(...'x \\\n\r\t=#ü🔑') }))
  const changes = fc.dictionary(fc.constantFrom('a', 'b', 'c', 'new'), values)
  const lineEnds = fc.constantFrom('\n', '\r\n', '\r')
  const endings = fc.constantFrom('', '\n', '\nlast=\\', '\nlast=\\\n')
  const property = fc.property(lines, changes, lineEnds, endings, (given, changed, lineEnd, ending) => {
    const text = `# top\n${given.join('\n')}${ending}`.replaceAll('\n', lineEnd)
    const edited = editProperties(text, new Map(Object.entries(changed)), 'added')
    const expected = Object.entries({ ...valuesIn(text), ...changed }).filter(([, value]) => value !== null)
    assert.deepEqual(valuesIn(edited), Object.fromEntries(expected))
    const comments = /^[#!](?! added).*/gm
    assert.deepEqual(edited.match(comments), text.match(comments))
    assert.doesNotMatch(edited.replaceAll(lineEnd, ''), /[\r\n]/)
  })
  await fc.assert(property, { seed: 1, numRuns: 1000 })
})

test('without a settings file, moldau secure sets up one broker, with owner-only permissions on secrets', async t => {
  enter(t)
  const { administrator } = await secure([], {})
  shows(t, valuesIn(read('moldau.properties')), {
    listeners: 'SASL_SSL://localhost:9092,BROKER://localhost:9392',
    'log.dirs': './moldau-data'
  })
  t.notMatch(read('moldau.properties'), administrator.password)
  const paths = readdirSync('.', { recursive: true, encoding: 'utf8' }).filter(
    path => !/ca\.pem$|^moldau-data/.test(path)
  )
  for (const path of paths) t.ok(isPrivate(path), path)
})

test(
  'after moldau secure, clients keep their port, nodes need a certificate, and other settings stay',
  needsUnix('symbolic links without a privilege'),
  async t => {
    const own = 'super.users=User:ops\nlistener.name.plaintext.max.connections=5\nmoldau.http.listener=:9392\n'
    const before = (node(1) + own).replaceAll('\n', '\r\n')
    enter(t, { target: before, two: node(2), 'one.backup': 'older' })
    symlinkSync('target', 'one')
    const { login } = await secure(['one', 'two'], { admin: 'root' })
    shows(t, valuesIn(read('one')), {
      listeners: 'SASL_SSL://:9092,CONTROLLER://:9093,BROKER://:9393',
      'advertised.listeners': 'SASL_SSL://kafka-1.test:9092,BROKER://kafka-1.test:9393',
      'listener.security.protocol.map': 'SASL_SSL:SASL_SSL,CONTROLLER:SSL,BROKER:SSL',
      'listener.name.controller.ssl.client.auth': 'required',
      'listener.name.broker.ssl.client.auth': 'required',
      'listener.name.sasl_ssl.max.connections': '5',
      'moldau.http.tls.listener': 'SASL_SSL',
      'super.users': 'User:ops;User:CN=moldau-node;User:root'
    })
    t.match(read('one'), /^# Knoten 1 in Köln\r\n/)
    t.strictSame([read('one.backup'), read('one.backup-2')], ['older', before])
    t.strictSame([lstatSync('one').isSymbolicLink(), statSync('one').mode & 0o777], [true, 0o600])
    t.strictSame(login?.servers, ['kafka-1.test:9092', 'kafka-2.test:9092'])
    t.match(certificate('node-2').subjectAltName, /^DNS:kafka-2.test, IP Address:10.0.0.2, DNS:localhost/)
    t.equal(certificate('node-2').ca, false)
  }
)

test('a listener that only brokers use gets mutual TLS, and no port is added', async t => {
  const listeners = 'listeners=IN://localhost:1,OUT://localhost:2\ninter.broker.listener.name=IN\n'
  enter(t, { one: `node.id=1\n${listeners}listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT` })
  await secure(['one'], {})
  t.equal(valuesIn(read('one'))['listener.security.protocol.map'], 'IN:SSL,OUT:SASL_SSL')
})

test('rerunning moldau secure keeps the CA and password, and can add nodes or hosts or renew certificates', async t => {
  enter(t, { one: node(1), two: node(2) })
  await secure(['one'], { admin: 'root' })
  const lasting = (): string[] =>
    ['one', ...['ca.pem', 'ca.key', 'root.password'].map(name => `moldau-secrets/${name}`)].map(read)
  const before = lasting()
  writeFileSync('three', read('one').replace('node.id=1', 'node.id=3').replaceAll('kafka-1', 'kafka-3'))
  const { certificates } = await secure(['one', 'two', 'three'], { days: 10 })
  shows(t, certificates, [{ outcome: 'kept' }, { outcome: 'created' }, { outcome: 'created' }])
  t.match(valuesIn(read('three'))['ssl.keystore.location'], /node-3.pem$/)
  t.match(read('moldau-secrets/root.properties'), before[3]?.trim())
  shows(t, (await secure(['two'], {})).certificates, [{ outcome: 'renewed' }], 'it would have expired soon')
  await makeCertificates([], { node: [{ nodeId: 1, hosts: ['more.test'] }] })
  const earlier = certificate('node-1')
  await makeCertificates([], { renew: true })
  t.not(certificate('node-1').serialNumber, earlier.serialNumber)
  t.match(certificate('node-1').subjectAltName, 'DNS:more.test, DNS:kafka-1.test')
  t.ok(certificate('node-1').verify(certificate('ca').publicKey))
  t.strictSame(lasting(), before)
})

test('moldau secure does not regenerate secrets that were removed from its directory', async t => {
  enter(t, { one: node(1) })
  await secure(['one'], {})
  await t.rejects(secure(['one'], { admin: 'other' }), /the administrator in .* is admin/)
  for (const name of ['ca.key', 'admin.password']) rmSync(`moldau-secrets/${name}`)
  t.equal((await secure(['one'], {})).login, null)
  await t.rejects(makeCertificates([], { renew: true }), /ca.key: there is no such file/)
  rmSync('moldau-secrets', { recursive: true })
  await t.rejects(secure(['one'], {}), /ca.pem is missing/)
})

test('moldau secure writes nothing if any file is invalid; a run for certificates only keeps the settings', async t => {
  enter(t, { one: node(1), own: `${node(2)}ssl.keystore.location=own.jks`, wrong: `${node(2)}num.partitions=x` })
  await t.rejects(secure(['one', 'own'], {}), /own has its own security settings/)
  await t.rejects(secure(['one', 'wrong'], {}), /num.partitions/)
  await t.rejects(secure(['one', 'one'], {}), /both have node.id 1/)
  await t.rejects(secure(['one'], { brokerPort: 9093 }), /same port/)
  t.strictSame(readdirSync('.'), ['one', 'own', 'wrong'])
  await makeCertificates(['one'], {})
  t.strictSame(readdirSync('moldau-secrets'), ['.gitignore', 'ca.key', 'ca.pem', 'node-1.pem'])
  t.equal(read('one'), node(1))
})

test('moldau secure backs up existing files, and never replaces an earlier password or a placeholder', async t => {
  enter(t, {
    one: node(1),
    two: node(2),
    three: `${node(3)}super.users=\x24{env:USERS}`,
    'admin.properties': 'own',
    'keystore.password': 'other'
  })
  t.equal((await secure(['one'], { dir: '.' })).administrator.name, 'admin')
  t.equal(read('admin.properties.backup'), 'own')
  await t.rejects(secure(['three'], { dir: '.' }), /super.users contains a placeholder/)
  rmSync('admin.password')
  await t.rejects(secure(['two'], { dir: '.' }), /admin.password is missing/)
})
