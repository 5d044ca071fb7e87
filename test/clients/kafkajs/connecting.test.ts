// The seeds, connections and token logins of `moldau/kafkajs`.
// Runs alone: its brokers stop when the last test of the process has ended.
import plain from 'kafkajs'
import tap, { test } from 'tap'
import { withSize } from '../../../clients/cluster/frames.ts'
import { seedsOf } from '../../../clients/kafkajs/transport/seeds.ts'
import { startBroker } from '../../harness/brokers.ts'
import { eventually } from '../../harness/waiting.ts'
import { Stage } from './stage.ts'

const OAUTH = 'org.apache.kafka.common.security.oauthbearer'
const broker = await startBroker({
  settings: {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'inter.broker.listener.name': 'SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'connections.max.reauth.ms': 1000,
    'listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class': `${OAUTH}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`,
    'listener.name.sasl_plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'
  }
})
tap.teardown(() => broker.stop())

function tokenOf(sub: string): { value: string } {
  const parts = [{ alg: 'none' }, { sub, exp: Math.floor(Date.now() / 1000) + 3600 }]
  return { value: `${parts.map(each => Buffer.from(JSON.stringify(each)).toString('base64url')).join('.')}.` }
}

test('a seed can be an IPv6 address', async t => {
  t.strictSame(await seedsOf(['[::1]:9092', ' localhost:9093']), [
    { host: '::1', port: 9092 },
    { host: 'localhost', port: 9093 }
  ])
})

test('an entry can list several seeds, and an address that cannot work is refused without retries', async t => {
  t.strictSame(await seedsOf(['a:1, b:2', 'c']), [
    { host: 'a', port: 1 },
    { host: 'b', port: 2 },
    { host: 'c', port: 9092 }
  ])
  for (const bad of ['a:undefined', 'a:70000', 'a:1;b:2', '9092', 'http://a:1', ',']) {
    const refusal = { name: 'KafkaJSNonRetriableError', retriable: false, message: /brokers\[1\]/ }
    await t.rejects(seedsOf(['a:1', bad]), refusal, bad)
  }
})

test('an empty list of seeds is retried once the function has returned some', async t => {
  const lists = [[], ['localhost:9092'], []]
  const brokers = () => lists.shift()!
  await t.rejects(seedsOf(brokers), plain.KafkaJSNonRetriableError)
  await seedsOf(brokers)
  await t.rejects(seedsOf(brokers), { code: 'ERR_DISCONNECTED' })
})

test('a consumer outlasts a token provider that fails, and tokens with other principals', async t => {
  let calls = 0
  const oauthBearerProvider = async () => {
    if (++calls % 3 === 0) throw new TypeError('fetch failed')
    return tokenOf(`session-${calls}`)
  }
  const stage = new Stage(t, broker, { sasl: { mechanism: 'oauthbearer', oauthBearerProvider } })
  await stage.member({ maxWaitTimeInMs: 100 })
  await eventually(
    async () => calls,
    count => count > 8
  )
  await (await stage.producer({ idempotent: true })).put(['0'])
  t.strictSame([await stage.handledWith(['0']), stage.joins], [['0'], 1])
})

test("a plug-in's own error is retried, and a refusal that it wraps is not", async t => {
  let calls = 0
  const withPassword = (password: string) => {
    const authenticationProvider: plain.Mechanism['authenticationProvider'] = ({ saslAuthenticate }) => ({
      async authenticate() {
        if (++calls === 1) throw new Error('no credentials yet')
        const request = { encode: () => withSize(Buffer.from(`\0a\0${password}`)) }
        await saslAuthenticate({ request }).catch(() => Promise.reject(new Error('refused')))
      }
    })
    return new Stage(t, broker, { sasl: { mechanism: 'PLAIN', authenticationProvider } }).producer()
  }
  await withPassword('b')
  await t.rejects(withPassword('c'), plain.KafkaJSNonRetriableError)
  t.equal(calls, 3)
})
