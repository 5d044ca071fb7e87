// No secret appears in the log, the metrics, a response about settings, an error or a crash report. Every secret of
// this test contains the same word.
import { createPrivateKey } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { inspect } from 'node:util'
import { test } from 'tap'
import { loadConfig } from '../../broker/config/config.ts'
import { connect } from '../../clients/connection.ts'
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { networkOf, ofBroker, PLAIN_MODULE, passwordLogin, TRUST } from '../broker/security/login-fixture.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { freePorts } from '../harness/ports.ts'
import { shows } from '../harness/shows.ts'

const SECRET = 'hunter2'
const JAAS = 'listener.name.sasl_ssl.plain.sasl.jaas.config'
const key = createPrivateKey(ofBroker.key)
  .export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: SECRET })
  .toString()
const KEY_LINE = key.split('\n')[2]!
const SETTINGS = {
  listeners: 'SASL_SSL://127.0.0.1:0',
  'moldau.log.level': 'trace',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
  'ssl.keystore.key': key,
  'ssl.keystore.certificate.chain': ofBroker.certificate,
  [JAAS]: `${PLAIN_MODULE} user_alice="${SECRET}";`,
  'moldau.first.users': `SCRAM-SHA-256=[name=alice,password=${SECRET}]`,
  'delegation.token.secret.key': `{{${SECRET}}}`
}
const env = { KAFKA_SSL_KEY_PASSWORD: SECRET }
const CRASH = "data:text/javascript,process.on('SIGHUP',()=>{throw Error('planted')})"

function leaksIn(texts: readonly unknown[]): string[] {
  const whole = { depth: null, maxArrayLength: null, maxStringLength: null }
  return inspect(texts, whole)
    .split('\n')
    .filter(line => line.includes(SECRET) || line.includes(KEY_LINE.slice(0, 30)))
}

test('a broker that runs and crashes shows no secret', async t => {
  const directory = temporaryDirectory()
  const [httpPort] = await freePorts(1)
  const set = { ...SETTINGS, 'moldau.http.listener': `127.0.0.1:${httpPort}` }
  const nodeOptions = ['--import', CRASH, '--report-uncaught-exception', `--report-dir=${directory}`]
  const broker = await BrokerProcess.start({ directory: `${directory}/data`, set, env, nodeOptions })
  t.teardown(() => broker.kill())
  const logIn = async (mechanism: string, name: string, password: string) => {
    const network = await networkOf({
      ...passwordLogin(mechanism, name, password),
      ...TRUST,
      'security.protocol': 'SASL_SSL'
    })
    return await connect('127.0.0.1', broker.port, { network })
  }
  const seen: unknown[] = await Promise.allSettled([
    logIn('PLAIN', SECRET, 'alice'),
    logIn('SCRAM-SHA-256', 'alice', `${SECRET}!`)
  ])
  const client = await logIn('SCRAM-SHA-256', 'alice', SECRET)
  const resource = { resourceType: 4, resourceName: '1' }
  for (const name of [JAAS, 'listener.name.sasl_ssl.ssl.key.password', 'ssl.truststore.password', 'ssl.kye.password']) {
    const configs = [{ name, configOperation: 0, value: `${SECRET}!` }]
    seen.push(await client.send(incrementalAlterConfigs, 1, { resources: [{ ...resource, configs }] }))
  }
  const described = await client.send(describeConfigs, 4, {
    resources: [{ ...resource, configurationKeys: null }],
    includeSynonyms: true
  })
  shows(
    t,
    described.results[0]?.configs.find(each => each.name === JAAS),
    { isSensitive: true }
  )
  await broker.prints(/readyz/)
  const metrics = await fetch(`http://127.0.0.1:${httpPort}/metrics`, {
    headers: { authorization: `Basic ${btoa(`alice:${SECRET}`)}` }
  })
  t.equal(metrics.status, 200)
  seen.push(described, await metrics.text())
  broker.child.kill('SIGHUP')
  const ended = await broker.ended
  t.match(ended.err, /authentication-failed.*planted/s)
  const reports = readdirSync(directory)
    .filter(each => each.endsWith('.json'))
    .map(each => readFileSync(`${directory}/${each}`, 'utf8'))
  t.strictSame(leaksIn([...seen, ended, ...reports]), [])
})

test('errors and warnings about settings show no secret', async t => {
  const directory = temporaryDirectory()
  for (const wrong of [
    { 'ssl.key.password': `${SECRET}!` },
    { 'ssl.kye.password': SECRET },
    { [JAAS]: `${PLAIN_MODULE} "${SECRET}` }
  ]) {
    const ended = await new BrokerProcess({ directory, set: { ...SETTINGS, ...wrong }, env }).ended
    t.not(ended.code, 0)
    t.strictSame(leaksIn([ended]), [])
  }
  const text = `ssl.key.password=${SECRET}é\nssl.keystore.key=${key}\nsasl.jaas.config=${PLAIN_MODULE}\npassword=\n"${SECRET}";`
  t.strictSame(leaksIn(loadConfig({ file: { path: 'server.properties', text } }).warnings), [])
})
