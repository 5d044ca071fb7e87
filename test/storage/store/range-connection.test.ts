// Ranged GETs into the caller's memory, against a mock on loopback.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { LOOPBACK, makeCertificate } from '../../broker/security/certificates/make-certificate.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { refuse, startMockS3 } from '../../harness/mock-s3.ts'
import { opened } from './open.ts'

const OBJECT = randomBytes(3_000_000)
const HEAD = 'HTTP/1.1 206 Partial Content\r\nContent-Range: bytes 2-4/3000000\r\nContent-Length: 3\r\n\r\n'
const WANTED = OBJECT.subarray(2, 5)

async function served(t: Test, options: Parameters<typeof startMockS3>[0] = {}, settings = {}) {
  const s3 = await startMockS3(options)
  t.teardown(() => s3.close())
  s3.objects.set('prefix/a', OBJECT)
  const store = await opened(t, { ...s3.settings(), ...settings })
  const sockets = new Set<unknown>()
  const replies: ((response: ServerResponse) => unknown)[] = []
  s3.intercept = (_, response) => {
    sockets.add(response.socket)
    const reply = replies.shift()
    reply?.(response)
    return reply !== undefined
  }
  /** Says where the right bytes have arrived. */
  const get = async (position = 2, length = 3): Promise<string> => {
    const into = Buffer.alloc(length)
    const bytes = await store.get('a', { position, length, into })
    if (!bytes?.equals(OBJECT.subarray(position, position + length))) return 'wrong'
    return bytes === into ? 'direct' : 'copied'
  }
  return { s3, store, sockets, replies, get }
}

test('ranges arrive in the given memory over one connection, also with TLS', async t => {
  const own = makeCertificate('localhost', { extensions: [LOOPBACK] })
  const tls = { key: own.key, cert: own.certificate }
  const file = join(temporaryDirectory(), 'ca.pem')
  writeFileSync(file, own.certificate)
  for (const { get, sockets } of [
    await served(t),
    await served(t, { tls }, { 'moldau.remote.store.ssl.truststore.location': file })
  ]) {
    for (const length of [1, 2_900_000, 256 * 1024, 70_000]) t.equal(await get(7, length), 'direct')
    t.equal(sockets.size, 1)
  }
  await t.rejects((await served(t, { tls })).get(), /unknown CA/)
})

test('an answer may come byte by byte, and may end its connection', async t => {
  const { replies, get } = await served(t)
  replies.push(async ({ socket }) => {
    for (const byte of Buffer.concat([Buffer.from(HEAD), WANTED])) await setImmediate(socket!.write(Buffer.of(byte)))
    socket!.end()
  })
  t.strictSame([await get(), await get()], ['direct', 'direct'])
})

test('a request is repeated after a closed connection, after other bytes than it asked for, and after a refusal that passes', async t => {
  const { replies, get } = await served(t)
  replies.push(({ socket }) => socket!.end(`${HEAD}x`))
  replies.push(({ socket }) => socket!.end(`${HEAD.replace('2-4', '3-5')}xyz`))
  replies.push(response => refuse(response, 503, 'SlowDown'))
  t.not(await get(), 'wrong')
  t.equal(replies.length, 0)
  t.equal(await get(), 'direct')
})

test('a missing object and a short range are told as ever, and an unusual server costs one further request', async t => {
  const { s3, store, replies, get } = await served(t)
  t.equal(await store.get('none', { position: 0, length: 1, into: Buffer.alloc(1) }), null)
  t.strictSame([await get(OBJECT.length - 1, 9), await get()], ['copied', 'direct'])
  const before = s3.requests.GET!
  const whole = (response: ServerResponse) => response.end(OBJECT)
  replies.push(whole, whole, whole)
  t.strictSame([await get(), await get(), s3.requests.GET! - before], ['copied', 'copied', 3])
})

test('a call that has ended writes nothing more', async t => {
  const { store, replies } = await served(t)
  const into = Buffer.alloc(3)
  const asked = new Promise<ServerResponse>(resolve => replies.push(resolve))
  const reading = store.get('a', { position: 2, length: 3, into })
  const { socket } = await asked
  const closed = new Promise(resolve => socket!.once('close', resolve))
  store.close()
  await t.rejects(reading, { code: 'ERR_CLOSED' })
  socket!.write(`${HEAD}xyz`)
  await closed
  t.strictSame(into, Buffer.alloc(3))
})
