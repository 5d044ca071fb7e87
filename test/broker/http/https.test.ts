// HTTPS with the certificate of a Kafka listener, client certificates, tokens, and callers without credentials.
import { once } from 'node:events'
import { connect as connectPlain } from 'node:net'
import { connect } from 'node:tls'
import { type Test, test } from 'tap'
import type { Outside } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { type Access, accessFor } from '../../../broker/http/access.ts'
import { httpsFor, passwordWarning, schemeAt, tlsListenerOf } from '../../../broker/http/https.ts'
import { Monitoring, type OpenHttp } from '../../../broker/http/monitoring.ts'
import { isForRegistry, serveRegistry } from '../../../broker/http/registry-routes.ts'
import { type HttpServer, openHttp } from '../../../broker/http/server.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { LoopTurns } from '../../../broker/runtime/loop-turns.ts'
import { addSessionRoutes } from '../../../clients/console/session-routes.ts'
import { createAuthority, issue } from '../../../clients/operations/secure/authority.ts'
import { ADMIN, securedSettings, send } from '../../clients/console/secured-console.ts'
import { shows } from '../../harness/shows.ts'
import { worldOf } from '../broker-fixture.ts'

async function serve(t: Test, ...more: string[]) {
  const { authority, renew, settings } = await securedSettings()
  const { broker, clock } = await worldOf(t, ...settings, ...more)
  // The broker refuses a new certificate that is not valid according to the broker's clock.
  clock.ms = Date.now()
  const { services, memory, listeners } = broker
  const { config, security, logger } = services
  const outside: Outside = {
    readiness: 'ready',
    waitingFor: null,
    limits: services.limits,
    connectionCount: 0,
    memory,
    listeners,
    security,
    assembled: services
  }
  const monitoring = new Monitoring({
    config,
    logger,
    clock: systemClock,
    turns: new LoopTurns(),
    addRoutes: () => false
  })
  monitoring.begin(outside)
  const { scheme, port } = (await monitoring.brokerStarted()) as OpenHttp
  t.teardown(() => monitoring.close())
  const get = (caller: object, path = '/metrics') =>
    send(`${scheme}://127.0.0.1:${port}`, { ca: authority.certificate, ...caller }, `GET ${path}`)
  const certified = async (subject: string, issuer = authority) => {
    const { key, certificate } = await issue(issuer, { subject, hosts: [] })
    return { key, cert: certificate }
  }
  return { get, certified, renew, outside, lookout: monitoring, port, ca: authority.certificate }
}

test('with an SSL listener, HTTPS accepts a trusted client certificate, and health probes need no login', async t => {
  const {
    get,
    certified,
    renew,
    outside,
    lookout: monitoring,
    port,
    ca
  } = await serve(t, 'moldau.http.tls.listener=broker')
  shows(t, await get(await certified('CN=broker')), { status: 200, text: /store="key",subject="CN=broker"\}/ })
  shows(t, await get(await certified('CN=other')), { status: 403, text: /User:CN=other needs Describe/ })
  shows(t, await get(await certified('CN=broker', await createAuthority('unknown'))), { status: 401 })
  shows(t, await get(ADMIN), { status: 401, text: /client certificate/ })
  shows(t, await get({}, '/readyz'), { status: 200 })

  const servedSerial = async (): Promise<string> => {
    const socket = connect({ host: '127.0.0.1', port, ca })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerCertificate()
    socket.destroy()
    return serialNumber
  }
  const silent = connectPlain(port, '127.0.0.1')
  const before = await servedSerial()
  await renew(100)
  await outside.security.refresh()
  t.not(await servedSerial(), before, 'the renewed certificate is served')
  shows(t, await get(await certified('CN=broker')), { status: 200 })
  await Promise.all([monitoring.close(), once(silent, 'close')])
})

test('with a SASL_SSL listener, HTTP accepts passwords and tokens, but not while the broker is starting', async t => {
  const { get, certified, outside } = await serve(
    t,
    'moldau.http.tls.listener=CLIENT',
    'listener.name.client.ssl.client.auth=requested',
    'sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN,OAUTHBEARER',
    'listener.name.client.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="b";',
    'listener.name.client.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler'
  )
  const bearer = (exp: number) => {
    const parts = [{ alg: 'none' }, { sub: 'admin', exp }].map(each =>
      Buffer.from(JSON.stringify(each)).toString('base64url')
    )
    return { headers: { authorization: `Bearer ${parts.join('.')}.` } }
  }
  shows(t, await get(ADMIN), { status: 200, text: /^moldau_http_logins_total\{result="succeeded"\} 1$/m })
  shows(t, await get({ auth: 'bob:b' }), { status: 403, text: /User:bob needs Describe/ })
  shows(t, await get(bearer(2 ** 32)), { status: 200 })
  shows(t, await get(bearer(1)), { status: 401 })
  shows(t, await get(await certified('CN=broker')), { status: 401 })
  Object.assign(outside, { readiness: 'starting', assembled: null })
  shows(t, await get({}), { status: 401 })
  shows(t, await get(ADMIN), { status: 503 })
})

test('if a client listener needs no login, an HTTP caller without credentials has the permissions of ANONYMOUS', async t => {
  const { get, outside } = await serve(t, 'listener.security.protocol.map=CLIENT:PLAINTEXT,BROKER:SSL')
  shows(t, await get({}), { status: 403, text: /User:ANONYMOUS needs Describe/ })
  shows(t, await get({ auth: 'admin:wrong' }), { status: 401 })
  Object.assign(outside, { readiness: 'starting', assembled: null })
  shows(t, await get({}), { status: 503 })
})

test('beside SASL_SSL, a port serves both protocols, and only HTTPS takes passwords from other machines', async t => {
  const { outside, ca } = await serve(t)
  const { config, logger } = outside.assembled as Services
  const https = httpsFor(config, outside.security)
  const access = accessFor({ config, clock: systemClock, broker: outside, https, logger }) as Access
  let remoteAddress = '127.0.0.1'
  const server = (await openHttp({
    listener: '127.0.0.1:0',
    nextFree: false,
    broker: outside,
    measured: { ...outside, turns: new LoopTurns(), connections: 0, replicas: outside.assembled },
    limits: outside.limits,
    access,
    https,
    logger,
    addRoutes(app, listenerHost, bodies) {
      app.addHook('onRequest', async ({ socket }) => {
        Object.defineProperty(socket, 'remoteAddress', { value: remoteAddress, configurable: true })
      })
      const context = { ...outside, config, listenerHost, access, bodies, logger }
      serveRegistry(app, { ...context, broker: outside }, isForRegistry)
      app.removeAllContentTypeParsers()
      app.addContentTypeParser('*', { parseAs: 'buffer' }, (_, body, done) => done(null, body))
      addSessionRoutes(app, context, () => 'localhost:9092')
      return true
    }
  })) as HttpServer
  t.teardown(() => server.close())
  const statusesWith = async (scheme: string) => {
    const ask = (caller: object, line: string, body?: unknown) =>
      send(`${scheme}://127.0.0.1:${server.port}`, { ca, ...caller }, line, body)
    const responses = [
      await ask({}, 'GET /readyz'),
      await ask(ADMIN, 'GET /metrics'),
      await ask(ADMIN, 'GET /subjects'),
      await ask({}, 'GET /api/session'),
      await ask({}, 'POST /api/session', { name: 'admin', password: 'admin-password' })
    ]
    return responses.map(each => each.status)
  }
  t.strictSame(await statusesWith('http'), [200, 200, 200, 401, 200], 'on loopback')
  remoteAddress = '192.0.2.1'
  t.strictSame(await statusesWith('https'), [200, 200, 200, 401, 200])
  t.strictSame(await statusesWith('http'), [200, 200, 403, 403, 403])
  const silent = connectPlain(server.port, '127.0.0.1').on('error', () => {})
  await once(silent, 'connect')
  await Promise.all([server.close(), new Promise(resolve => silent.once('close', resolve))])
})

test('moldau.http.tls.listener must name a TLS listener, and passwords without a certificate cause a warning', async t => {
  const { settings } = await securedSettings()
  const configOf = (...more: string[]) => loadConfig({ set: [...settings, ...more] }).config
  t.throws(() => tlsListenerOf(configOf('moldau.http.tls.listener=OTHER')), /this broker has CLIENT, BROKER/)
  t.strictSame([schemeAt(configOf(), '::'), schemeAt(configOf(), 'localhost')], ['https', 'http'])
  t.equal(passwordWarning(configOf(), '::'), null)
  const unencrypted = 'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,BROKER:SSL'
  t.match(passwordWarning(configOf(unencrypted), '::'), 'without encryption')
  t.equal(passwordWarning(configOf(unencrypted), 'localhost'), null)
  t.equal(passwordWarning(configOf(unencrypted, 'moldau.http.tls.listener=BROKER'), '::'), null)
})
