// Tests that writes which bypass the stream keep their order and their errors, on real sockets.
import { once } from 'node:events'
import net from 'node:net'
import { type Test, test } from 'tap'
import { plainSocket } from '../../../broker/net/plain-socket.ts'
import { listen } from '../../harness/ports.ts'

/** `socket` is still connecting. `peer` does not read until it is resumed. */
async function pair(t: Test): Promise<{ socket: net.Socket; peer: Promise<net.Socket> }> {
  const server = net.createServer({ pauseOnConnect: true })
  await listen(server)
  const peer = once(server, 'connection').then(([accepted]) => accepted as net.Socket)
  const socket = plainSocket({}).connect((server.address() as net.AddressInfo).port, '127.0.0.1')
  t.teardown(async () => {
    socket.destroy()
    ;(await peer).destroy()
    server.close()
  })
  return { socket, peer }
}

async function all(peer: net.Socket): Promise<Buffer> {
  return Buffer.concat(await peer.toArray())
}

test('bytes arrive once and in order: before the connection, corked, and beyond a full socket', async t => {
  const { socket, peer } = await pair(t)
  const sent: Buffer[] = []
  const send = (size: number): void => {
    const bytes = Buffer.alloc(size, `${sent.length},`)
    sent.push(bytes)
    socket.write(bytes)
  }
  send(10)
  await once(socket, 'connect')
  await new Promise(resolve => socket.write('', resolve))
  socket.cork()
  send(20)
  send(30)
  socket.uncork()
  while (socket.writableLength < 200_000) send(50_001)
  const received = all(await peer)
  for (let count = 0; count < 200; count++) {
    send(1000)
    await new Promise(resolve => setImmediate(resolve))
  }
  socket.end()
  t.ok((await received).equals(Buffer.concat(sent)))
})

test('a write to a broken connection ends in an error event', async t => {
  const { socket, peer } = await pair(t)
  await once(socket, 'connect')
  socket.pause()
  const failed = new Promise<NodeJS.ErrnoException>(resolve => socket.on('error', resolve))
  await once((await peer).resetAndDestroy(), 'close')
  while (!socket.destroyed) {
    socket.write(Buffer.from('x'))
    await new Promise(resolve => setImmediate(resolve))
  }
  t.match((await failed).code, /^(EPIPE|ECONNRESET|ECONNABORTED)$/)
})

test('after the end, nothing is written to the descriptor', async t => {
  const { socket, peer } = await pair(t)
  await once(socket, 'connect')
  const received = all(await peer)
  const failed = new Promise<NodeJS.ErrnoException>(resolve => socket.on('error', resolve))
  socket.write(Buffer.from('before'))
  socket.end()
  socket.write(Buffer.from('after'))
  t.equal((await failed).code, 'ERR_STREAM_WRITE_AFTER_END')
  t.equal(String(await received), 'before')
})

test('a socket that is reset while it ends its writing side closes without an error', async t => {
  const { socket } = await pair(t)
  await once(socket, 'connect')
  socket.end()
  await new Promise(resolve => process.nextTick(resolve))
  await t.resolves(once(socket.resetAndDestroy(), 'close'))
})
