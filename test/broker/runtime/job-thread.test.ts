// A thread that answers jobs in order: when it ends, and what becomes of its jobs.
import { type Test, test } from 'tap'
import { JobThread, NoResult } from '../../../broker/runtime/job-thread.ts'
import { TestClock } from '../../harness/clock.ts'

const IDLE_MS = 60_000
const STUCK_MS = 15_000
const SOURCE = `import { parentPort, resourceLimits } from 'node:worker_threads'
  let count = 0
  parentPort.on('message', job => {
    if (job === 'throw') throw new Error('a bug')
    if (job === 'exit') process.exit(3)
    if (job === 'count') parentPort.postMessage(++count)
    if (job === 'heap') parentPort.postMessage(resourceLimits.maxOldGenerationSizeMb)
  })`

type Job = 'count' | 'heap' | 'throw' | 'exit' | 'ignore'

function started(t: Test, program = new URL(`data:text/javascript,${encodeURIComponent(SOURCE)}`)) {
  const clock = new TestClock()
  const failures: string[] = []
  const thread = new JobThread<Job, number>({
    program,
    inheritsFlags: false,
    heapMb: 77,
    clock,
    idleMs: IDLE_MS,
    stuckMs: STUCK_MS,
    onFailure: error => failures.push((error as Error).message)
  })
  // The thread does not keep the process alive.
  const alive = setInterval(() => {}, 1000)
  t.teardown(() => {
    thread.close()
    clearInterval(alive)
  })
  return { thread, clock, failures }
}

test('a thread answers in order, within its heap, and ends only after the idle time', async t => {
  const { thread, clock, failures } = started(t)
  t.strictSame(await Promise.all([thread.run('count'), thread.run('heap'), thread.run('count')]), [1, 77, 2])
  clock.advance(IDLE_MS - 1)
  t.equal(await thread.run('count'), 3)
  clock.advance(IDLE_MS - 1)
  t.equal(thread.isRunning, true)
  clock.advance(1)
  t.strictSame([thread.isRunning, await thread.run('count'), failures], [false, 1, []])
})

test('a thread is stuck when it has had a job for the whole limit', async t => {
  const { thread, clock, failures } = started(t)
  await thread.run('count')
  clock.advance(STUCK_MS + 1)
  const first = thread.run('ignore')
  clock.advance(STUCK_MS - 1)
  const second = thread.run('ignore')
  t.strictSame(failures, [])
  clock.advance(1)
  t.strictSame(failures, [`no response for ${STUCK_MS} ms`])
  t.strictSame([await first, await second], [new NoResult('failed'), new NoResult('failed')])
  t.equal(await thread.run('count'), 1)
})

test('a thread that throws or exits fails its jobs, and is reported once', async t => {
  const { thread, failures } = started(t)
  for (const job of ['throw', 'exit'] as const) {
    const results = await Promise.all([thread.run(job), thread.run('ignore')])
    t.strictSame(results, [new NoResult('failed'), new NoResult('failed')])
    t.equal(await thread.run('count'), 1)
  }
  t.strictSame(failures, ['a bug', 'the thread has exited with code 3'])
})

test('a closed thread, and one that cannot start, give no result', async t => {
  const { thread, failures } = started(t)
  const open = thread.run('ignore')
  thread.close()
  t.strictSame([await open, await thread.run('count'), failures], [new NoResult('closed'), new NoResult('closed'), []])
  const impossible = started(t, new URL('unknown:program'))
  t.strictSame([await impossible.thread.run('count'), impossible.failures.length], [new NoResult('not-started'), 1])
})
