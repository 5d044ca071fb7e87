// The messages that replace signals on Windows. They work on every system, so they are tested on every system.

import { once } from 'node:events'
import { type Test, test } from 'tap'
import { byMessages } from '../../../clients/launch/processes/process-control.ts'
import { type Program, setFlags } from '../../../scripts/program.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { CLI, TestProgram, UNHOOKED } from '../../harness/processes.ts'
import { shows } from '../../harness/shows.ts'

const MODULE = new URL('../../../clients/launch/processes/process-control.ts', import.meta.url).href
/** Prints a line before and after it handles a message. */
const CHILD = `import { writeSync } from 'node:fs'
import { acceptControlMessages } from '${MODULE}'
process.on('message', ({ control }) => writeSync(1, 'before ' + control + '\\n'))
acceptControlMessages()
process.on('message', ({ control }) => writeSync(1, 'after ' + control + '\\n'))
process.on('SIGTERM', () => setImmediate(() => process.exit(0)))`

function started(t: Test, ...args: string[]): Program {
  const child = new TestProgram([...UNHOOKED, ...args], { stdio: ['pipe', 'pipe', 'pipe', 'ipc'] })
  t.teardown(() => child.kill())
  return child
}

test('a paused process handles nothing until it is resumed', async t => {
  const [paused, other] = [1, 2].map(() => started(t, '--input-type=module', '-e', CHILD)) as [Program, Program]
  byMessages.pause(paused.child)
  byMessages.stop(paused.child)
  await paused.prints(/before pause/)
  byMessages.stop(other.child)
  await other.ended
  t.equal(paused.out, 'before pause\n', 'another process has stopped meanwhile')
  byMessages.resume(paused.child)
  shows(t, await paused.ended, { code: 0, out: 'before pause\nafter pause\nbefore stop\nafter stop\n' })
})

test('a paused process continues and ends when its parent has ended', async t => {
  const paused = started(t, '--input-type=module', '-e', CHILD)
  byMessages.pause(paused.child)
  await paused.prints(/before pause/)
  paused.child.stdin?.destroy()
  paused.child.disconnect()
  t.strictSame(await once(paused.child, 'exit'), [0, null])
  // Node.js emits no 'close' after a disconnect, and the teardown waits for that event.
  paused.child.emit('close')
})

test('a broker stops cleanly at the message, also if the message comes before its start', async t => {
  const set = ['listeners=PLAINTEXT://127.0.0.1:0', `log.dirs=${temporaryDirectory()}`, 'moldau.http.listener=off']
  const start = () => started(t, CLI, 'start', '--with-parent', ...setFlags(set))
  const early = start()
  byMessages.stop(early.child)
  t.equal((await early.ended).code, 0)
  const ready = start()
  await ready.prints(/is ready on/)
  byMessages.stop(ready.child)
  shows(t, await ready.ended, { code: 0, err: /"broker-stopped"/ })
})
