// The HTTP port of a real broker under too many connections, uploads and requests, and replays that outlive their user.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type Test, test } from 'tap'
import { PIPELINED_MAX } from '../../../broker/http/connections.ts'
import { JSON_VALUES_MAX } from '../../../clients/console/api/json-size.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { startProcess } from './console-process.ts'
import { ADMIN, allow, send, startSecured } from './secured-console.ts'

const MIB = 1024 * 1024
const RECORDS = 'POST /api/topics/scans/records'

async function openSocket(t: Test, address: string, text = ''): Promise<Socket> {
  const { hostname, port } = new URL(address)
  const socket = connect(Number(port), hostname).on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  socket.write(text)
  return socket
}

const closed = (socket: Socket): Promise<unknown> =>
  new Promise(resolve => (socket.closed ? resolve(null) : socket.resume().on('close', resolve)))

function figure(metrics: string, name: string, limit: string): number {
  return Number(new RegExp(`^moldau_limit_${name}\\{limit="${limit}"\\} (\\d+)`, 'm').exec(metrics)?.[1])
}

test('uploads stay within their memory, and frozen ones give it up', longOnly, async t => {
  const { address } = await startProcess(t, ['moldau.memory.bytes=8388608', 'moldau.topics=scans'])
  const used = async (): Promise<number> =>
    figure((await send(address, {}, 'GET /metrics')).text, 'used_bytes', 'http-bodies')
  const head = `${RECORDS} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${2 * MIB}\r\n\r\n{`
  const frozen = [await openSocket(t, address, head), await openSocket(t, address, head)]
  await eventually(used, bytes => bytes === 4 * MIB)
  t.equal((await send(address, {}, RECORDS, { value: 'small' })).status, 200)
  const large = { value: 'x'.repeat(900_000) }
  await eventually(
    () => send(address, {}, RECORDS, large),
    ({ status }) => status === 200
  )
  await Promise.any(frozen.map(closed))
  for (const each of frozen) each.destroy()

  const chunked = { headers: { 'transfer-encoding': 'chunked', connection: 'keep-alive' } }
  const many = await Promise.all(Array.from({ length: 30 }, () => send(address, chunked, RECORDS, large)))
  t.strictSame([...new Set(many.map(each => each.status))].sort(), [200, 429])
  t.equal(many.find(each => each.status === 429)?.headers['retry-after'], '1')
  t.equal((await send(address, chunked, RECORDS, { value: 'x'.repeat(3 * MIB) })).status, 413)
  const values = { value: 'x', more: Array.from({ length: JSON_VALUES_MAX }, () => 0) }
  shows(t, await send(address, {}, RECORDS, values), { status: 413, text: /values/ })
  t.equal((await send(address, {}, RECORDS, { value: '\\",'.repeat(JSON_VALUES_MAX) })).status, 200)
  await eventually(used, bytes => bytes === 0)
})

test('idle connections cannot lock out health checks and /metrics', async t => {
  const { address } = await startProcess(t, ['moldau.http.max.connections=8'])
  const idle: Socket[] = []
  for (let count = 0; count < 20; count++) idle.push((await openSocket(t, address, 'GET /livez HTTP/1.1\r\n')).resume())
  t.equal((await send(address, {}, 'GET /readyz')).status, 200)
  const { text } = await send(address, {}, 'GET /metrics')
  t.ok(figure(text, 'reached_total', 'http-connections') >= 13)
  await Promise.all(idle.slice(0, 13).map(closed))
  t.notOk(idle.at(-1)?.closed)
  await closed(
    await openSocket(t, address, 'GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n'.repeat(PIPELINED_MAX + 1))
  )
})

test('a replay ends with the login or the permissions of its user, and an administrator can stop it', async t => {
  const { ask, addUser, addAcls } = await startSecured(t, ['moldau.topics=orders,copy'])
  for (let count = 0; count < 3; count++)
    await ask(ADMIN, 'POST /api/topics/orders/records', { value: 'x'.repeat(5000) })
  const replayOf = async (name: string) => {
    const user = await addUser(name)
    await addAcls(allow(name, 'READ', 'TOPIC', 'orders'), allow(name, 'WRITE', 'TOPIC', 'copy'))
    // Equal replays would exclude each other.
    const replay = { topic: 'orders', into: 'copy', from: 'start', rate: '1B', filters: [`value!=${name}`] }
    const { text } = await ask(user, 'POST /api/replays', replay)
    return { user, path: `/api/replays/${JSON.parse(text).id}` }
  }
  const endOf = async ({ path }: { path: string }): Promise<string> => {
    const view = async () => JSON.parse((await ask(ADMIN, `GET ${path}`)).text)
    const { state, error } = await eventually(view, ({ state }) => state !== 'running')
    return `${state}: ${error}`
  }
  const ann = await replayOf('ann')
  const bob = await replayOf('bob')
  const cat = await replayOf('cat')
  const dan = await replayOf('dan')
  const listed = async (user: typeof ADMIN): Promise<string[]> =>
    JSON.parse((await ask(user, 'GET /api/replays')).text).map((each: { user: string }) => each.user)
  t.strictSame(await listed(ADMIN), ['User:ann', 'User:bob', 'User:cat', 'User:dan'])
  t.strictSame(await listed(bob.user), ['User:bob'])
  t.equal((await ask(bob.user, `DELETE ${dan.path}`)).status, 404)

  await ask(ADMIN, 'DELETE /api/users/ann')
  t.match(await endOf(ann), /^failed: (the login of User:ann has ended|User:ann lacks a permission)/)
  await ask(ADMIN, 'PATCH /api/users/bob', {})
  t.match(await endOf(bob), /^failed: the login of User:bob has ended/)
  await ask(ADMIN, `DELETE /api/acls?${new URLSearchParams(allow('cat', 'READ', 'TOPIC', 'orders'))}`)
  t.equal(await endOf(cat), 'failed: User:cat lacks a permission: this needs Read on topic orders')
  t.strictSame(await listed(ADMIN), ['User:dan'])
  await ask(ADMIN, `DELETE ${dan.path}`)
  t.equal(await endOf(dan), 'stopped: null')
})
