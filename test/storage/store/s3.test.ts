// The S3 store against a server that fails, and its credentials. Every request goes to a mock on loopback.
import { writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { parseStoreUrl, type S3Address } from '../../../storage/store/address.ts'
import { containerUrl } from '../../../storage/store/s3/credential-sources.ts'
import { RenewedCredentials } from '../../../storage/store/s3/credentials.ts'
import { locationOf, regionIn, withVariables } from '../../../storage/store/s3/location.ts'
import { LOOPBACK, makeCertificate } from '../../broker/security/certificates/make-certificate.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { type MockS3, refuse, type SeenRequest, startMockS3, TEST_KEYS } from '../../harness/mock-s3.ts'
import { listed } from './contract.ts'
import { opened } from './open.ts'

type Reply = (response: ServerResponse, request: SeenRequest) => unknown

const TEXT = Buffer.from('0123456789')
const RANGE = { position: 2, length: 3 }

async function served(t: Test, options: Parameters<typeof startMockS3>[0] = {}): Promise<MockS3> {
  const s3 = await startMockS3(options)
  t.teardown(() => s3.close())
  s3.objects.set('prefix/a', TEXT)
  return s3
}

/** The next requests get these replies, and the later ones the right answer. */
function next(s3: MockS3, ...replies: Reply[]): void {
  s3.intercept = (request, response) => {
    const reply = replies.shift()
    reply?.(response, request)
    return reply !== undefined
  }
}

test('a request is repeated after each failure that passes, but not for ever', async t => {
  const s3 = await served(t)
  const store = await opened(t, s3.settings())
  next(
    s3,
    r => refuse(r, 503, 'SlowDown'),
    r => r.destroy(),
    r => refuse(r, 400, 'RequestTimeout'),
    r => r.writeHead(429).end()
  )
  await store.put('b', [TEXT])
  t.strictSame([s3.objects.get('prefix/b'), s3.requests.PUT], [TEXT, 5])
  next(
    s3,
    r => r.writeHead(206, { 'content-length': 3, 'content-range': 'bytes 2-4/10' }).write('2', () => r.destroy()),
    r => r.writeHead(206, { 'content-range': 'bytes 3-5/10' }).end('345'),
    r => r.writeHead(206, { 'content-range': 'bytes 2-3/10' }).end('23')
  )
  t.equal(String(await store.get('a', RANGE)), '234')
  next(
    s3,
    r => refuse(r, 400, 'ClientDisconnect'),
    r => r.writeHead(520).end(),
    r => r.writeHead(522).end('<html>')
  )
  t.equal(String(await store.get('a', RANGE)), '234')
  s3.intercept = (_, response) => refuse(response, 500, 'InternalError', '<Message>so\nsorry</Message>')
  await t.rejects(store.get('a'), { message: 's3://bucket/prefix: cannot read a: 500 InternalError: so sorry' })
})

test('a server that asks for fewer requests gets them for a part of the time limit, and no sooner than it says', async t => {
  const s3 = await served(t)
  const pauses: number[] = []
  const after = (ms: number, fn: () => void) => {
    if (ms < 15_000) pauses.push(ms)
    return systemClock.after(ms < 15_000 ? 0 : ms, fn)
  }
  const store = await opened(t, s3.settings(), { clock: { ...systemClock, after } })
  const [date, later] = [0, 2000].map(ms => new Date(ms).toUTCString())
  next(
    s3,
    r => r.writeHead(503, { 'retry-after': '3' }).end(),
    r => r.writeHead(429, { date, 'retry-after': later }).end(),
    ...Array<Reply>(3).fill(r => refuse(r, 503, 'SlowDown')),
    ...Array<Reply>(2).fill(r => refuse(r, 400, 'ThrottlingException'))
  )
  await store.put('b', [TEXT])
  t.strictSame([s3.requests.PUT, ...pauses.slice(0, 3).map(ms => Math.floor(ms / 1000))], [8, 3, 2, 0])
  s3.intercept = (_, response) => refuse(response.setHeader('retry-after', '9999999999'), 503, 'SlowDown')
  await t.rejects(store.get('a'), /cannot read a: 503 SlowDown/)
})

test('an error after the status 200 and a redirect are repeated, and an empty answer confirms no deletion', async t => {
  const s3 = await served(t)
  const elsewhere = await served(t)
  const store = await opened(t, s3.settings())
  next(
    s3,
    r => refuse(r, 200, 'InternalError'),
    r => r.writeHead(307, { location: elsewhere.endpoint }).end()
  )
  await store.put('b', [TEXT])
  next(s3, r => refuse(r, 200, 'SlowDown'))
  t.strictSame([await listed(store, ''), elsewhere.requests], [['a 10', 'b 10'], {}])
  next(s3, r => r.end())
  await store.deleteObjects(['a', 'b'])
  t.equal(s3.objects.size, 0)
  const hosts = ['b.s3-eu-west-1.amazonaws.com', 's3.us-gov-west-1.amazonaws.com', 'b.s3.amazonaws.com', '']
  t.strictSame(
    hosts.map(host => regionIn(`https://${host}/a`)),
    ['eu-west-1', 'us-gov-west-1', '', '']
  )
})

test('uploads ask for server-side encryption, and no other request does', async t => {
  const s3 = await served(t)
  const seenWith = async (encryption: string, keyId: string): Promise<string[]> => {
    const settings = { 'moldau.remote.store.encryption': encryption, 'moldau.remote.store.encryption.key.id': keyId }
    const store = await opened(t, { ...s3.settings(), ...settings })
    const seen: string[] = []
    s3.intercept = ({ method, headers }) => {
      for (const [name, value] of Object.entries(headers))
        if (name.includes('encryption')) seen.push(`${method} ${value}`)
      return false
    }
    await store.put('b', [TEXT])
    await store.get('b')
    return seen
  }
  t.strictSame(await seenWith('auto', ''), [])
  t.strictSame(await seenWith('AES256', ''), ['PUT AES256'])
  t.strictSame(await seenWith('auto', 'alias/logs'), ['PUT aws:kms', 'PUT alias/logs'])
})

test('sloppy servers are understood', async t => {
  const s3 = await served(t)
  const store = await opened(t, s3.settings())
  next(
    s3,
    r => r.end(TEXT),
    r => r.writeHead(200, { 'content-range': 'bytes 2-4/10' }).end('234')
  )
  t.strictSame([String(await store.get('a', RANGE)), String(await store.get('a', RANGE))], ['234', '234'])
  const token = '<IsTruncated>true</IsTruncated><NextContinuationToken>+</NextContinuationToken>'
  next(
    s3,
    r => r.end(`<ListBucketResult>${token}</ListBucketResult>`),
    r => r.end('<ListBucketResult><Contents>')
  )
  s3.objects.set('prefix/', Buffer.alloc(0))
  t.strictSame(await listed(store, ''), ['a 10'], 'after an empty page and half a page')
  next(s3, r => refuse(r, 501, 'NotImplemented'))
  await store.deleteObjects(['a', 'b'])
  t.strictSame([s3.objects.has('prefix/a'), s3.requests.DELETE], [false, 2])
})

test('no failure looks like a missing object, an empty listing or a success', async t => {
  const s3 = await served(t)
  const store = await opened(t, s3.settings())
  const calls = [
    () => listed(store, ''),
    () => store.put('a', [TEXT]),
    () => store.deleteObjects(['a']),
    () => store.deleteObjects(['a', 'b'])
  ]
  const fail = async (reply: Reply, message: RegExp, more: (() => Promise<unknown>)[]) => {
    s3.intercept = (request, response) => Boolean(reply(response, request))
    for (const call of more) await t.rejects(call(), { code: 'ERR_REMOTE_STORE', message })
  }
  const all = [...calls, () => store.get('a')]
  await fail(r => refuse(r, 404, 'NoSuchBucket'), /the bucket bucket does not exist/, all)
  await fail(r => r.writeHead(404).end('<html>'), /not that of an S3 server/, all)
  await fail(r => r.end('<html>'), /not that of an S3 server/, calls)
  const denied = '<DeleteResult><Error><Key>prefix/b</Key><Code>AccessDenied</Code></Error></DeleteResult>'
  await fail(r => r.end(denied), /AccessDenied for prefix\/b/, calls.slice(3))
  await fail(
    r => r.end('<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'),
    /cannot continue/,
    calls.slice(0, 1)
  )
})

test('a silent attempt is repeated, and the time limit covers a body that never ends', async t => {
  const s3 = await served(t)
  const clock = new RealTurnsClock()
  const store = await opened(t, s3.settings(), { clock })
  const arrival = () => new Promise<ServerResponse>(resolve => next(s3, resolve))
  const first = arrival()
  const call = store.get('a').catch(error => error.message)
  await first
  const second = arrival()
  clock.advance(20_000)
  await new Promise(resolve => setImmediate(resolve))
  clock.advance(100)
  const response = await second
  const closed = new Promise(resolve => response.on('close', resolve))
  await new Promise(resolve => response.writeHead(200, { 'content-length': 10 }).write('01', resolve))
  clock.advance(40_000)
  t.match(await call, /cannot read a: no response within 60000 ms \(.* did not respond for 20000 ms\)$/)
  await closed
  t.equal(clock.timerCount, 0)
})

test('a large object is hashed in many turns, and connections are kept', async t => {
  const s3 = await served(t)
  let turns = 0
  const clock = { ...systemClock, endOfTurn: (fn: () => void) => setImmediate(fn) && turns++ }
  const store = await opened(t, s3.settings(), { clock })
  const ports = new Set<unknown>()
  s3.intercept = (_, response) => !ports.add(response.socket?.remotePort)
  await store.put('b', [Buffer.alloc(2 ** 20)])
  await store.get('a')
  await store.deleteObjects(Array.from({ length: 1001 }, (_, index) => `k${index}`))
  t.strictSame([turns, ports.size], [15, 1])
})

test('the region and the time are learned from the server, but a region that was given is not replaced', async t => {
  const s3 = await served(t)
  s3.intercept = ({ headers }, response) => {
    response.setHeader('date', 'Wed, 01 Jan 2020 00:00:00 GMT').setHeader('x-amz-bucket-region', 'eu-north-1')
    if (!headers.authorization?.includes('/eu-north-1/')) return refuse(response, 400, 'AuthorizationHeaderMalformed')
    return !headers['x-amz-date']?.includes('20200101T') && refuse(response, 403, 'RequestTimeTooSkewed')
  }
  t.strictSame(await (await opened(t, s3.settings())).get('a'), TEXT)
  const given = await opened(t, { ...s3.settings(), 'moldau.remote.store.region': 'us-west-2' })
  await t.rejects(given.get('a'), /the bucket is in the region eu-north-1, not in us-west-2/)
})

test('an own authority is trusted only if it is named, and its file is read again after a failure', async t => {
  const own = makeCertificate('localhost', { extensions: [LOOPBACK] })
  const s3 = await served(t, { tls: { key: own.key, cert: own.certificate } })
  await t.rejects((await opened(t, s3.settings())).get('a'), /unknown CA; see .*truststore\.location/)
  const file = join(temporaryDirectory(), 'ca.pem')
  const store = await opened(t, { ...s3.settings(), 'moldau.remote.store.ssl.truststore.location': file })
  await t.rejects(store.get('a'), /ca\.pem does not exist/)
  writeFileSync(file, `\ufeff${own.certificate.replaceAll('\n', '\r\n')}`, 'utf16le')
  t.strictSame(await store.get('a'), TEXT)
})

test('the address of a request follows from the URL and the variables', async t => {
  const at = (url: string, env = {}) => {
    const address = withVariables(parseStoreUrl(url) as S3Address, env)
    return Object.values(locationOf(address, address.region ?? 'none')).join('')
  }
  t.equal(at('s3://b', { AWS_REGION: 'r' }), 'https://b.s3.r.amazonaws.com')
  t.equal(at('s3://a.b?region=cn-1', { AWS_REGION: 'r' }), 'https://s3.cn-1.amazonaws.com.cn/a.b')
  t.equal(at('s3://b', { AWS_ENDPOINT_URL: 'http://localhost:9/s3/' }), 'http://localhost:9/s3/b')
  t.equal(at('s3://b?endpoint=http://localhost:9&path-style=false'), 'http://b.localhost:9')
  const full = (AWS_CONTAINER_CREDENTIALS_FULL_URI: string) => containerUrl({ AWS_CONTAINER_CREDENTIALS_FULL_URI })
  t.equal(full('http://127.0.0.1:9/c')?.port, '9')
  t.throws(() => full('http://127.0.0.1.invalid/c'), /must use https/)
})

test('wrong and missing keys are named with their source, and never shown', async t => {
  const s3 = await served(t)
  const failure = async (env: Record<string, string>) =>
    (await opened(t, { 'moldau.remote.store': s3.url() }, { env })).get('a').then(String, error => error.message)
  const env = { AWS_ACCESS_KEY_ID: TEST_KEYS.accessKeyId, AWS_SECRET_ACCESS_KEY: `${TEST_KEYS.secretAccessKey}\n` }
  t.equal(await failure(env), String(TEXT))
  t.match(await failure({ AWS_EC2_METADATA_SERVICE_ENDPOINT: s3.endpoint }), /there are no credentials; set/)
  t.strictSame(s3.requests, { GET: 1 }, 'the instance is not asked without the setting')
  t.match(await failure({ ...env, AWS_SECRET_ACCESS_KEY: '' }), /are needed together/)
  t.match(await failure({ ...env, AWS_ACCESS_KEY_ID: 'x' }), /does not know the access key from AWS_ACCESS_KEY_ID/)
  t.match(await failure({ ...env, AWS_SECRET_ACCESS_KEY: 'x' }), /the secret is wrong/)
  t.match(await failure({ ...env, AWS_SESSION_TOKEN: 'a\nb' }), /with such characters$/)
  next(s3, (r, { headers }) => refuse(r, 400, 'Odd', `<Message>${headers['x-amz-security-token']}</Message>`))
  t.match(await failure({ ...env, AWS_SESSION_TOKEN: 'THE-TOKEN' }), /400 Odd: \[hidden\]$/)
  const HOME = temporaryDirectory({
    '.aws': {
      credentials:
        '\ufeff[other]\r\naws_access_key_id=x\r\n[default]\r\naws_access_key_id = testkey # ours\r\naws_secret_access_key=testsecret123'
    }
  })
  t.equal(await failure({ HOME }), String(TEXT))
  t.match(await failure({ HOME, AWS_PROFILE: 'none' }), /the profile none has no keys/)
})

test('temporary credentials come from web identity, the container and the instance, and anew when they have expired', async t => {
  const s3 = await served(t)
  const file = join(temporaryDirectory(), 'token')
  const fields = (token: unknown) => ({
    AccessKeyId: 'testkey',
    SecretAccessKey: 'testsecret123',
    Token: `for-${token}`
  })
  let valid = ''
  let askedSts = 0
  s3.intercept = ({ url: { pathname }, headers, body }, response) => {
    const ofSts = fields(new URLSearchParams(String(body)).get('WebIdentityToken'))
    const replies: Record<string, string> = {
      '/sts': Object.entries({ ...ofSts, SessionToken: ofSts.Token })
        .map(([name, text]) => `<${name}>${text}</${name}>`)
        .join(''),
      '/container': JSON.stringify(fields(headers.authorization)),
      '/latest/api/token': valid,
      '/latest/meta-data/iam/security-credentials/': 'role\n',
      '/latest/meta-data/iam/security-credentials/role': JSON.stringify(fields(headers['x-aws-ec2-metadata-token']))
    }
    if (pathname === '/sts' && askedSts++ === 0) return refuse(response, 400, 'InvalidIdentityToken')
    if (pathname in replies) return Boolean(response.end(replies[pathname]))
    return headers['x-amz-security-token'] !== `for-${valid}` && refuse(response, 400, 'ExpiredToken')
  }
  for (const source of [
    { AWS_WEB_IDENTITY_TOKEN_FILE: file, AWS_ROLE_ARN: 'role', AWS_PROFILE: 'without-keys' },
    { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file, AWS_CONTAINER_CREDENTIALS_FULL_URI: `${s3.endpoint}/container` },
    {}
  ]) {
    const env = {
      ...source,
      AWS_ENDPOINT_URL_STS: `${s3.endpoint}/sts`,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: s3.endpoint
    }
    const asks = String(Object.keys(source).length === 0)
    const store = await opened(
      t,
      { 'moldau.remote.store': s3.url(), 'moldau.remote.store.instance.metadata.enable': asks },
      { env }
    )
    for (valid of ['first', 'second']) {
      writeFileSync(file, `\ufeff${valid}\r\n`)
      t.strictSame(await store.get('a'), TEXT)
    }
  }
})

test('credentials are renewed five minutes before their end, and used as long as the renewal fails', async t => {
  const clock = new RealTurnsClock(0)
  let asked = 0
  let isDown = false
  const credentials = new RenewedCredentials(clock, async () => {
    asked++
    if (isDown) throw new Error('down')
    return { ...TEST_KEYS, source: `at ${clock.ms}`, expiresMs: clock.ms + 3_600_000 }
  })
  const at = async (ms: number) => {
    clock.ms = ms
    const [{ source }] = await Promise.all([credentials.get(), credentials.get(), new Promise(setImmediate)])
    return `${source}, asked ${asked}`
  }
  t.strictSame([await at(0), await at(3_299_999)], ['at 0, asked 1', 'at 0, asked 1'])
  isDown = true
  t.strictSame([await at(3_300_000), await at(3_301_000)], ['at 0, asked 2', 'at 0, asked 2'])
  t.strictSame([await at(3_600_000), await at(3_601_000)], ['at 0, asked 3', 'at 0, asked 3'], 'also after their end')
  credentials.forget(await credentials.get())
  await t.rejects(at(3_602_000), /down/, 'until the server refuses them')
  isDown = false
  t.strictSame([await at(3_603_000), await at(9_000_000)], ['at 3603000, asked 5', 'at 9000000, asked 6'])
})
