// A secured directory is not served without logins, unless the user says so.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { STANDARD_AUTHORIZER } from '../../../broker/config/settings/security.ts'
import { BROKER_EPOCH_FILE } from '../../../broker/controller/broker-epoch.ts'
import { checkSecuredDirectory, SECURITY_FILE, securityText } from '../../../broker/startup/secured-directory.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { BrokerProcess, type ProcessOptions } from '../../harness/broker-process.ts'
import { startBroker } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { startMoldau } from '../../harness/processes.ts'

const SASL = {
  listeners: 'PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512'
}
const REFUSAL = /it was secured with authentication, and this start has none; .* --set moldau\.allow\.unsecured=true/

/** Starts a broker and ends it. Returns 'ready', or the message of its refusal. */
async function outcomeOf(t: Test, options: ProcessOptions): Promise<string> {
  const broker = new BrokerProcess(options)
  t.teardown(() => broker.child.kill('SIGKILL'))
  const isReady = await broker.ready().then(
    () => true,
    () => false
  )
  broker.child.kill('SIGKILL')
  const { err } = await broker.ended
  return isReady ? 'ready' : err
}

test('a start that loses all logins, or the authorizer, is refused', async t => {
  const directory = temporaryDirectory()
  const tls = ['listeners=SSL://:1', 'security.inter.broker.protocol=SSL']
  const acls = [`authorizer.class.name=${STANDARD_AUTHORIZER}`]
  const sasl = [`listeners=${SASL.listeners}`]
  const kinds = {
    open: [],
    tls: [...tls, 'ssl.client.auth=requested'],
    acls,
    sasl,
    certificates: [...tls, 'listener.name.ssl.ssl.client.auth=required'],
    both: [...sasl, ...acls],
    allowed: ['moldau.allow.unsecured=true']
  }
  const configOf = (set: readonly string[]) => loadConfig({ set: [`log.dirs=${directory}`, ...set] }).config
  const refusedAfter = async (text: string): Promise<string[]> => {
    writeFileSync(join(directory, SECURITY_FILE), text)
    const refused: string[] = []
    for (const [name, set] of Object.entries(kinds)) {
      await checkSecuredDirectory(configOf(set), new NodeFiles()).catch(() => refused.push(name))
    }
    return refused
  }
  for (const set of [kinds.sasl, kinds.certificates]) {
    t.strictSame(await refusedAfter(securityText(configOf(set))), ['open', 'tls', 'acls'])
  }
  t.strictSame(await refusedAfter(securityText(configOf(acls))), ['open', 'tls', 'sasl', 'certificates'])
  t.strictSame(await refusedAfter(securityText(configOf(kinds.both))), ['open', 'tls', 'acls', 'sasl', 'certificates'])
  t.strictSame(await refusedAfter(''), ['open', 'tls', 'acls'], 'a damaged file')
})

test('after a start with logins, an open start needs moldau.allow.unsecured once', async t => {
  const directory = temporaryDirectory()
  t.equal(await outcomeOf(t, { directory, set: SASL }), 'ready')
  t.ok(existsSync(join(directory, SECURITY_FILE)))
  t.match(await outcomeOf(t, { directory }), REFUSAL)
  t.equal(await outcomeOf(t, { directory, env: { MOLDAU_ALLOW_UNSECURED: 'true' } }), 'ready')
  t.equal(await outcomeOf(t, { directory }), 'ready')
})

test('without the file, the last registration shows that the directory had logins', async t => {
  const directory = temporaryDirectory()
  await (await startBroker({ dataDirectory: directory, settings: SASL })).stop()
  t.notOk(existsSync(join(directory, SECURITY_FILE)))
  t.match(await outcomeOf(t, { directory }), REFUSAL)
})

test('a directory that moldau has not served needs an authorizer if the cluster has ACLs', async t => {
  const directory = temporaryDirectory()
  const settings = { 'authorizer.class.name': STANDARD_AUTHORIZER, 'super.users': 'User:ANONYMOUS' }
  const broker = await startBroker({ dataDirectory: directory, settings })
  const words = ['acl', 'allow', 'shop', '--producer', '--topic', 'orders', '-b', broker.bootstrap]
  t.equal((await startMoldau(words).ended).code, 0)
  await broker.stop()
  rmSync(join(directory, BROKER_EPOCH_FILE))
  for (const attempt of ['first', 'second']) t.match(await outcomeOf(t, { directory }), /secured with ACLs/, attempt)
  t.equal(await outcomeOf(t, { directory, env: { MOLDAU_ALLOW_UNSECURED: 'true' } }), 'ready')
  t.equal(await outcomeOf(t, { directory }), 'ready')
})

test('moldau secure marks the directory that a start without a file would use', async t => {
  const cwd = temporaryDirectory()
  t.equal((await startMoldau(['secure'], { cwd }).ended).code, 0)
  const directory = join(cwd, 'moldau-data')
  t.match(readFileSync(join(directory, SECURITY_FILE), 'utf8'), /^logins=true\nauthorizer=true\n/)
  t.match(await outcomeOf(t, { directory }), /start it with its settings \(.*moldau\.properties\)/)
})
