// Which failures end the search for a first broker.
import { createServer } from 'node:net'
import { test } from 'tap'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import type { TestBroker } from '../../broker/broker-fixture.ts'
import { identityProvider, networkOf, type Settings, secureWorld } from '../../broker/security/login-fixture.ts'
import { listen } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'

const CLIENT = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'OAUTHBEARER' }
const host = '127.0.0.1'

test('an outage of the token endpoint is retried, and a refusal is not', async t => {
  const { settings, state } = await identityProvider(t, { nowMs: () => world.clock.nowMs() })
  const world: TestBroker = await secureWorld(t, 'SASL_PLAINTEXT', {
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    ...settings
  })
  const connect = async (changes: Settings = {}, apiTimeoutMs = 3_600_000, listeners = ['SECURE']): Promise<void> => {
    const network = await networkOf({ ...CLIENT, ...settings, ...changes })
    const addresses = listeners.map(name => ({ host, port: world.portOf(name) }))
    const remote = await Remote.connect({ addresses, network, apiTimeoutMs })
    remote.close()
  }
  await t.resolves(connect({}, 0, ['PLAINTEXT', 'SECURE']), 'a refused login at one address does not decide')
  const wrongSecret = { 'sasl.oauthbearer.client.credentials.client.secret': 'wrong' }
  await t.rejects(connect(wrongSecret), { code: 'ERR_AUTHENTICATION', message: /HTTP status 401/ })
  state.isDown = true
  await t.rejects(connect({}, 0), { code: 'ERR_AUTHENTICATION', message: /^authentication at .*HTTP status 503/ })
  state.tokenRequests = 0
  const connecting = t.resolves(connect())
  await until(() => state.tokenRequests > 0, 'a failed request')
  state.isDown = false
  await connecting
})

test('the search ends although silent addresses fail at different times', async t => {
  const addresses = []
  for (let count = 0; count < 3; count++) {
    const server = createServer(socket => socket.on('error', () => {}).resume())
    await listen(server)
    t.teardown(() => void server.close())
    addresses.push({ host, port: (server.address() as { port: number }).port })
  }
  const error = await Remote.connect({ addresses, silenceMs: 900 }).catch(failure => failure)
  t.strictSame(error.listeners, ['silent', 'silent', 'silent'])
})
