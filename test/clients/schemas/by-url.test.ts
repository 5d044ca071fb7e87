// The client of a registry outside of the broker, against small HTTP servers.
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { registryAt } from '../../../clients/operations/schemas/by-url.ts'
import { RegistryClient } from '../../../clients/operations/schemas/client.ts'
import { createAuthority, issue } from '../../../clients/operations/secure/authority.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { listen } from '../../harness/ports.ts'

async function serve(t: Test, listener: RequestListener): Promise<{ host: string; seen: IncomingMessage[] }> {
  const seen: IncomingMessage[] = []
  const server = createServer(listener).on('request', request => seen.push(request))
  await listen(server)
  t.teardown(() => server.close().closeAllConnections())
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, seen }
}

const answering =
  (status: number, body: string): RequestListener =>
  (_, response) =>
    response.writeHead(status).end(body)

async function clientAt(url: string, more: Record<string, string> = {}): Promise<RegistryClient> {
  const properties = new Map(Object.entries({ 'schema.registry.url': url, ...more }))
  return new RegistryClient((await registryAt(properties, 'test')).call)
}

const messageOf = (work: Promise<unknown>): Promise<string> => work.then(String, error => error.message)

test('a request has the path prefix, the encoded subject and the login', async t => {
  const { host, seen } = await serve(t, answering(200, '[2,1]'))
  t.strictSame(await (await clientAt(`http://ann:p%40ss@${host}/apis/`)).versions(':.eu:a/b c'), [1, 2])
  await (await clientAt(`http://${host}`, { 'basic.auth.user.info': 'bob:x:y' })).versions('..', { deleted: true })
  await (await clientAt(`http://${host}`, { 'schema.registry.bearer.auth.token': 'abc' })).versions('s')
  t.strictSame(
    seen.map(each => [each.url, each.headers.authorization]),
    [
      ['/apis/subjects/%3A.eu%3Aa%2Fb%20c/versions', `Basic ${btoa('ann:p@ss')}`],
      ['/subjects/../versions?deleted=true', `Basic ${btoa('bob:x:y')}`],
      ['/subjects/s/versions', 'Bearer abc']
    ]
  )
})

test('of several URLs, the one that answers is kept, and a deletion that may have arrived is not repeated', async t => {
  const broken = await serve(t, request => request.socket.destroy())
  const busy = await serve(t, answering(503, ''))
  const good = await serve(t, answering(200, '["a"]'))
  const list = [broken, busy, good].map(each => `http://${each.host}`).join(', ')
  const client = await clientAt(list)
  t.strictSame([await client.subjects(), await client.subjects()], [['a'], ['a']])
  await t.rejects((await clientAt(list)).delete('a', 'latest'), { code: 'ERR_DISCONNECTED' })
  t.strictSame(
    [broken, busy, good].map(each => each.seen.length),
    [2, 1, 2]
  )
})

test('an error says what is wrong, and has no secret', async t => {
  for (const [listener, expected] of [
    [answering(401, '{"error_code":401,"message":"wrong: s3cret"}'), /at http:\S+ has rejected the credentials$/],
    [answering(404, '<html>s3cret'), /status 404, and not as a registry does; check the URL$/],
    [answering(302, ''), /a redirect, which is not followed/],
    [answering(200, '<html>s3cret'), /^expected JSON from the schema registry/],
    [answering(200, '{"a":1}'), /^expected a list from the schema registry/],
    [answering(422, '{"error_code":42208,"message":"Bad subject"}'), /^Bad subject$/]
  ] as const) {
    const { host } = await serve(t, listener)
    const message = await messageOf((await clientAt(`http://ann:s3cret@${host}`)).subjects())
    t.match(message, expected)
    t.notMatch(message, /s3cret/)
  }
  const silent = await serve(t, () => {})
  const client = await clientAt(`http://ann:s3cret@${silent.host}`, { 'http.read.timeout.ms': '20' })
  t.equal(await messageOf(client.subjects()), `the schema registry at http://${silent.host}: no response within 20 ms`)
})

test('settings that cannot be used are refused without being quoted', async t => {
  for (const url of ['', 'localhost:8081', 'ftp://a:s3cret@b', 'http://a:12/s3cret@b', 'http://a:1,s3cret@b']) {
    const message = await messageOf(clientAt(url))
    t.match(message, /^test: expected the URL of a schema registry/)
    t.notMatch(message, /s3cret/)
  }
  const withLogin = (more: Record<string, string>): Promise<string> => messageOf(clientAt('http://localhost', more))
  t.equal(await withLogin({ 'basic.auth.user.info': 's3cret' }), 'test: basic.auth.user.info must be USER:PASSWORD')
  t.match(await withLogin({ 'bearer.auth.token': 'a\nb' }), /must be one line of ASCII$/)
  t.match(await withLogin({ 'bearer.auth.token': 'a', 'basic.auth.user.info': 'a:b' }), /are both set/)
})

test('a registry with an authority of its own is trusted only with its trust store', longOnly, async t => {
  const authority = await createAuthority('test authority')
  const { key, certificate } = await issue(authority, { subject: 'CN=registry', hosts: ['127.0.0.1'], days: 1 })
  const server = createTlsServer({ key, cert: certificate }, answering(200, '["a"]'))
  await listen(server)
  t.teardown(() => server.close().closeAllConnections())
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  const path = join(temporaryDirectory({ 'ca.pem': authority.certificate }), 'ca.pem')
  t.strictSame(await (await clientAt(url, { 'schema.registry.ssl.truststore.location': path })).subjects(), ['a'])
  t.match(await messageOf((await clientAt(url)).subjects()), /schema.registry.ssl.truststore.location must contain/)
  t.match(await messageOf((await clientAt(url.replace('https', 'http'))).subjects()), /check the port, and https/)
})

test('a long list is read in pages, also from a registry that has none', async t => {
  const names = Array.from({ length: 2500 }, (_, index) => `s${index}`).sort()
  for (const hasPages of [true, false]) {
    const client = new RegistryClient(async ({ url }) => {
      const offset = Number(/offset=(\d+)/.exec(url)?.[1] ?? 0)
      return { status: 200, body: JSON.stringify(hasPages ? names.slice(offset, offset + 1000) : names) }
    })
    t.equal((await client.subjects()).join(), names.join())
  }
})
