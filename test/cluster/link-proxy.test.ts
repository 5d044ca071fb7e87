// The proxy between brokers forwards all bytes. If one direction of a connection is cut, the proxy forwards nothing in
// that direction.
import net from 'node:net'
import { test } from 'tap'
import type { NodeLayout } from '../../clients/launch/processes/layout.ts'
import { LinkProxy } from '../../scripts/soak/link-proxy.ts'
import { listen } from '../harness/ports.ts'

test('the link proxy can forward bytes, hold them back, reset connections, and refuse connections', async t => {
  const received: string[] = []
  const sockets: net.Socket[] = []
  const watchers = new Set<() => void>()
  const note = (what: string) => {
    received.push(what)
    for (const each of [...watchers]) each()
  }
  const seen = (what: string) =>
    new Promise<void>(resolve => {
      const look = () => {
        if (!received.join(' ').includes(what)) return
        watchers.delete(look)
        resolve()
      }
      watchers.add(look)
      look()
    })
  const server = net.createServer(socket => {
    sockets.push(socket)
    socket.on('error', () => {})
    socket.on('data', chunk => note(`2 got ${chunk}`))
    socket.on('close', () => note('2 closed'))
  })
  const port = await listen(server)
  t.teardown(() => server.close())
  const node = (nodeId: number, at: number): NodeLayout => ({
    nodeId,
    host: '127.0.0.1',
    port: at,
    controllerPort: at + 1,
    directory: '',
    file: '',
    text: ''
  })
  const proxy = new LinkProxy([node(1, 1), node(2, port)])
  await proxy.start()
  t.teardown(() => proxy.stop())
  const links = JSON.parse(proxy.environmentOf(1).LINK_PORTS as string) as Record<string, number>
  t.strictSame(Object.keys(links), [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`])
  const open = (label: string) => {
    const socket = net.connect(links[`127.0.0.1:${port}`]!, '127.0.0.1')
    socket.on('data', chunk => note(`${label} got ${chunk}`))
    socket.on('error', error => note(`${label} failed ${(error as NodeJS.ErrnoException).code}`))
    socket.on('close', () => note(`${label} closed`))
    return socket
  }
  const uncut = new LinkProxy([node(1, 1), node(2, port)])
  await uncut.start()
  t.teardown(() => uncut.stop())
  const uncutPort = JSON.parse(uncut.environmentOf(1).LINK_PORTS as string)[`127.0.0.1:${port}`]
  /** Sends two messages, one after the other, through a proxy without cuts. Whatever was sent before them and is not
   *  held back arrives before the second one. */
  const overtake = async () => {
    for (const text of [`probe ${received.length}a`, `probe ${received.length}b`]) {
      net
        .connect(uncutPort, '127.0.0.1')
        .on('error', () => {})
        .write(text)
      await seen(`2 got ${text}`)
    }
  }

  const first = open('1')
  first.write('a')
  await seen('2 got a')
  sockets[0]?.write('b')
  await seen('1 got b')

  proxy.cut(1, 2, 'hold')
  first.write('c')
  sockets[0]?.write('d')
  await seen('1 got d')
  await overtake()
  t.notOk(received.includes('2 got c'), 'the bytes are held back')
  const late = open('late')
  late.write('e')
  await overtake()
  t.notOk(received.includes('2 got e'), 'bytes of a new connection are held back too')
  proxy.heal(1, 2)
  await seen('2 got c')
  await seen('2 got e')

  proxy.cut(2, 1, 'hold')
  sockets[0]?.resetAndDestroy()
  await overtake()
  t.notOk(received.includes('1 closed'), 'the end of a connection is held back too')
  proxy.heal(2, 1)
  await seen('1 closed')

  proxy.cut(2, 1, 'reset')
  await seen('late closed')
  open('none')
  await seen('none closed')
  proxy.heal(2, 1)
  await proxy.down(2)
  open('dead')
  await seen('dead failed ECONNREFUSED')
  await proxy.up(2)
  open('again').write('f')
  await seen('2 got f')
})
