// Processes that look for free ports at the same time get different ones.
import { createServer } from 'node:net'
import { test } from 'tap'
import { freePort, isFree } from '../../../clients/launch/processes/free-ports.ts'
import { listen } from '../../harness/ports.ts'
import { TestProgram } from '../../harness/processes.ts'

const MODULE = new URL('../../../clients/launch/processes/free-ports.ts', import.meta.url).href
const PROGRAM = `Math.random = () => 0.5
const { freePorts } = await import('${MODULE}')
console.log(JSON.stringify(await freePorts(120)))
process.stdin.resume()`

test('two processes that draw the same random numbers still get different free ports, and can then exit', async t => {
  const programs = [1, 2].map(
    () => new TestProgram([process.execPath, '--input-type=module', '-e', PROGRAM], { env: {} })
  )
  const lists = await Promise.all(programs.map(each => each.prints(/\[.*\]/)))
  t.equal(new Set(lists.flatMap(([list]) => JSON.parse(list))).size, 240)
  for (const program of programs) {
    program.child.stdin?.end()
    const { code, signal } = await program.ended
    t.strictSame([code, signal], [0, null])
  }
})

test('concurrent calls in one process get different ports', async t => {
  t.equal(new Set(await Promise.all(Array.from({ length: 150 }, freePort))).size, 150)
})

test('a port is not free while another program listens on it on all addresses', async t => {
  const port = await freePort()
  const server = createServer(socket => socket.destroy())
  t.teardown(() => server.close())
  await listen(server, port, '0.0.0.0')
  t.notOk(await isFree(port))
})
