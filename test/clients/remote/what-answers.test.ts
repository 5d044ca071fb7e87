// Tests how the error message describes an address without a usable Kafka listener. The test starts servers of several
// kinds.
import http from 'node:http'
import net from 'node:net'
import tls from 'node:tls'
import { type Test, test } from 'tap'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { type Listener, listenerProblem, whatAnswers } from '../../../clients/operations/requests/what-answers.ts'
import { startBroker } from '../../harness/brokers.ts'
import { listen } from '../../harness/ports.ts'

async function listening(t: Test, server: net.Server): Promise<number> {
  const open = new Set<net.Socket>()
  server.on('connection', socket => {
    open.add(socket)
    socket.on('error', () => {})
  })
  await listen(server)
  t.teardown(() => {
    for (const socket of open) socket.destroy()
    server.close()
  })
  return (server.address() as net.AddressInfo).port
}

test('a connection error says what kind of server is listening at the address', async t => {
  const broker = await startBroker()
  t.teardown(() => broker.stop())
  const [kafka] = parseAddresses(broker.bootstrap, 'test')
  const closed = net.createServer()
  const closedPort = await listening(t, closed)
  await new Promise(resolve => closed.close(resolve))
  const ports: readonly [Listener, number][] = [
    ['kafka', kafka?.port ?? 0],
    ['refused', closedPort],
    ['tls', await listening(t, tls.createServer())],
    ['http', await listening(t, http.createServer())],
    [
      'unknown',
      await listening(
        t,
        net.createServer(socket => socket.end('220 ready\r\n'))
      )
    ],
    [
      'closes',
      await listening(
        t,
        net.createServer(socket => socket.destroy())
      )
    ]
  ]
  for (const [expected, port] of ports) t.equal(await whatAnswers({ host: '127.0.0.1', port }), expected)
  const silent = await listening(t, net.createServer())
  t.equal(await whatAnswers({ host: '127.0.0.1', port: silent }, 100), 'silent')
  t.match(listenerProblem('silent'), /does not respond/)
  t.match(listenerProblem('closes'), /max\.connections/)
})
