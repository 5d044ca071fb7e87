// Processes that look for free ports at the same time get different ones.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'tap'
import { freePort, isFree } from '../../../clients/launch/processes/free-ports.ts'

const MODULE = new URL('../../../clients/launch/processes/free-ports.js', import.meta.url).href
const PROGRAM = `Math.random = () => 0.5
const { freePorts } = await import('${MODULE}')
console.log(JSON.stringify(await freePorts(120)))
process.stdin.resume()`

test('two processes that draw the same random numbers still get different free ports, and can then exit', async t => {
  const children = [1, 2].map(() => spawn(process.execPath, ['--input-type=module', '-e', PROGRAM], { env: {} }))
  const lines = await Promise.all(children.map(child => once(child.stdout, 'data')))
  t.equal(new Set(lines.flatMap(line => JSON.parse(String(line)))).size, 240)
  for (const child of children) {
    child.stdin.end()
    t.strictSame(await once(child, 'exit'), [0, null])
  }
})

test('concurrent calls in one process get different ports', async t => {
  t.equal(new Set(await Promise.all(Array.from({ length: 150 }, freePort))).size, 150)
})

test('a port is not free while another program listens on it on all addresses', async t => {
  const port = await freePort()
  const server = createServer(socket => socket.destroy()).listen(port, '0.0.0.0')
  t.teardown(() => server.close())
  await once(server, 'listening')
  t.notOk(await isFree(port))
})
