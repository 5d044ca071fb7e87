// What queue() must do on moldau and on Apache Kafka. queue.test.ts runs these scenarios on moldau, and the
// interoperability suite on Apache Kafka.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import kafkajs from 'kafkajs'
import { shareOffsets } from '../../../clients/operations/requests/share-offsets.ts'
import { outputOf } from '../../harness/processes.ts'
import { until } from '../../harness/waiting.ts'
import { LIMIT_MS, numbers, type Stage, titleOf } from './stage.ts'

/** Runs a `for await` loop over queue() with this body in a child process. Resolves when that process has exited by
 *  itself. */
async function runLoop(stage: Stage, body: string): Promise<void> {
  const { name, bootstrap } = stage
  const options = stage.options({ bootstrap: undefined, backoff: { firstMs: 0 } })
  const program = `
    import { queue } from 'moldau'
    const stop = new AbortController()
    try {
      for await (const job of queue('${name}', { ...${JSON.stringify(options)}, signal: stop.signal })) { ${body} }
    } catch (error) {
      if (error !== 'expected') throw error
    }`
  await outputOf([process.execPath, '--input-type=module', '-e', program], {
    env: { MOLDAU_BOOTSTRAP: bootstrap },
    timeout: LIMIT_MS
  })
}

export const SCENARIOS: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  async 'a new group receives earlier records, and only a released record is delivered again'(stage) {
    await stage.fill(['a', 'b', 'c'])
    const next = stage.worker({ backoff: { firstMs: 0 } })
    const job = await next()
    assert.deepEqual(
      [job.topic, job.partition, job.offset, String(job.key), job.headers],
      [stage.name, 0, 0, 'key a', [{ key: 'trace', value: Buffer.from('a') }]]
    )
    await job.accept()
    await job.accept()
    await assert.rejects(job.reject(), /reject\(\) was called after accept\(\)/)
    await (await next()).reject()
    await (await next()).release()
    assert.deepEqual(await stage.take(1), ['c#2'])
    await stage.finished()
  },

  async "from: 'end' skips earlier records, but only for a new group"(stage) {
    await stage.fill(['old'])
    const first = stage.worker({ from: 'end' })()
    await until(async () => {
      return (await shareOffsets(stage.remote, stage.name)).find(each => each.offset === 1)
    }, 'the start offset')
    await stage.write(['new', 'newer'])
    assert.equal((await first).text, 'new')
    assert.equal((await stage.worker({ from: 'end' })()).text, 'newer')
  },

  async 'a busy worker leaves the rest of a batch to other workers'(stage) {
    await stage.fill(numbers(4))
    const held = await stage.worker()()
    assert.deepEqual(await stage.take(3), ['1#1', '2#1', '3#1'])
    await held.accept()
  },

  async 'a worker that stops after one job uses no delivery of other records, in any partition'(stage) {
    await stage.fill(numbers(6), 3)
    const taken = [...(await stage.take(1)), ...(await stage.take(5))]
    assert.deepEqual(
      taken.sort(),
      numbers(6).map(each => `${each}#1`)
    )
  },

  async 'workers that start together handle each record once, and keep their concurrency'(stage) {
    await stage.fill(numbers(300), 3)
    const stop = new AbortController()
    const handled: string[] = []
    let most = 0
    const work = (): Promise<void> => {
      let running = 0
      return stage.queue({ concurrency: 8, signal: stop.signal }).run(async job => {
        most = Math.max(most, ++running)
        await job.accept()
        running--
        if (handled.push(titleOf(job)) === 300) stop.abort()
      })
    }
    await Promise.all([work(), work(), work()])
    assert.deepEqual(
      handled.sort(),
      numbers(300)
        .map(each => `${each}#1`)
        .sort()
    )
    assert.ok(most > 1 && most <= 8, `${most} jobs at a time`)
  },

  async 'run() releases a job whose handler throws, until the delivery limit'(stage) {
    await stage.set('share.delivery.count.limit', '2')
    await stage.fill(['bad', 'good'])
    const jobs = stage.queue({ backoff: { firstMs: 0 }, deadLetters: false })
    const handled: string[] = []
    await jobs.run(job => {
      if (handled.push(titleOf(job)) === 3) void jobs.close()
      if (job.text === 'bad') throw new Error('no such customer')
    })
    assert.deepEqual(handled.sort(), ['bad#1', 'bad#2', 'good#1'])
    assert.match(String(stage.warnings.at(-2)), /offset 0: the handler failed in delivery 2: no such customer/)
    assert.match(String(stage.warnings.at(-1)), /offset 0: the job is discarded, because dead letters are turned off/)
    await stage.finished()
  },

  async 'records of every codec are decompressed'(stage) {
    const codecs = ['gzip', 'snappy', 'lz4', 'zstd'] as const
    await stage.fill([])
    for (const codec of codecs) await stage.write([codec, codec], codec)
    assert.deepEqual(
      await stage.take(8),
      codecs.flatMap(each => [`${each}#1`, `${each}#1`])
    )
  },

  async 'transaction markers and aborted records are no jobs, and do not stay in the queue'(stage) {
    await stage.fill([])
    const kafka = new kafkajs.Kafka({ brokers: stage.bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: stage.name })
    await producer.connect()
    for (const end of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: stage.name, messages: [{ value: end }] })
      await transaction[end]()
    }
    await producer.disconnect()
    const handled: string[] = []
    void stage.queue().run(job => handled.push(job.text))
    await stage.finished()
    assert.deepEqual(handled, ['commit', 'commit'])
  },

  async 'a running worker gets the first job of a topic that is purged and created again'(stage) {
    await stage.fill([])
    const next = stage.worker({ from: 'end' })
    const first = next()
    await stage.finished()
    await stage.write(['old'])
    await (await first).accept()
    await stage.purge()
    await stage.fill(['new'])
    assert.equal(titleOf(await next()), 'new#1')
  },

  async 'the process exits by itself after break, throw and abort, and unsettled jobs are released'(stage) {
    await stage.fill(['a', 'b'])
    await runLoop(stage, 'stop.abort(); await job.accept()')
    await runLoop(stage, 'break')
    await runLoop(stage, "throw 'expected'")
    assert.deepEqual(await stage.take(1), ['b#3'])
  },

  async 'the job of a killed process goes to another worker'(stage) {
    await stage.fill(['a'])
    const killed = process.platform === 'win32' ? { code: 1 } : { signal: 'SIGKILL' }
    await assert.rejects(runLoop(stage, "process.kill(process.pid, 'SIGKILL')"), killed)
    assert.deepEqual(await stage.take(1), ['a#2'])
  },

  async 'handlers may await close(), which waits for the other jobs, and their own jobs are accepted'(stage) {
    await stage.fill(['closes', 'closes too', 'works'])
    const jobs = stage.queue({ concurrency: 3 })
    const started = Promise.withResolvers<void>()
    const events: string[] = []
    await jobs.run(async job => {
      if (events.push('start') === 3) started.resolve()
      await started.promise
      await (job.text === 'works' ? stage.finished(3) : jobs.close())
      events.push(job.text === 'works' ? 'worked' : 'closed')
    })
    assert.deepEqual(events.slice(3), ['worked', 'closed', 'closed'])
    await stage.finished()
  },

  async 'the body of a loop may await close() before it settles its job'(stage) {
    await stage.fill(['a'])
    const jobs = stage.queue()
    for await (const job of jobs) {
      await jobs.close()
      await job.accept()
    }
    await stage.finished()
  },

  async 'a loop with concurrency may await close() while further jobs are fetched'(stage) {
    await stage.fill(numbers(4))
    const jobs = stage.queue({ concurrency: 4 })
    const events: string[] = []
    for await (const job of jobs) {
      void job.accept().then(() => events.push('accepted'))
      if (job.text === '0') await jobs.close()
    }
    assert.ok(events.length > 0)
  },

  async 'close() from outside waits for the job of a loop'(stage) {
    await stage.fill(['a'])
    const jobs = stage.queue()
    const started = Promise.withResolvers<void>()
    const events: string[] = []
    const work = async (): Promise<void> => {
      for await (const job of jobs) {
        started.resolve()
        await stage.finished(1)
        await job.accept()
        events.push('accepted')
      }
    }
    const working = work()
    await started.promise
    await jobs.close()
    assert.deepEqual(events, ['accepted'])
    await working
  },

  async 'a stop releases a job that is not settled in time, and aborts its signal'(stage) {
    await stage.fill(['a'])
    const jobs = stage.queue({ stopTimeoutMs: 0 })
    for await (const job of jobs) {
      void jobs.close()
      await once(job.signal, 'abort')
      await assert.rejects(job.accept(), { code: 'ERR_LOCK_LOST', message: /the queue has stopped/ })
    }
    assert.deepEqual(await stage.take(1), ['a#2'])
  }
}

/** Calls `disturb` once for each broker while a worker handles records, and checks that no record is left out. */
export async function surviveFaults(stage: Stage, disturb: (nodeId: number) => Promise<void>): Promise<void> {
  await stage.fill(numbers(3), 3)
  const handled = new Set<string>()
  const jobs = stage.queue({ concurrency: 4 })
  const running = jobs.run(job => handled.add(job.text))
  await stage.finished()
  const brokers = stage.bootstrap.split(',').length
  for (let nodeId = 1; nodeId <= brokers; nodeId++) {
    await stage.write(numbers(50).map(each => `before ${nodeId} ${each}`))
    await disturb(nodeId)
    await stage.write(numbers(3).map(each => `after ${nodeId} ${each}`))
    await stage.finished()
  }
  await jobs.close()
  await running
  assert.equal(handled.size, 3 + 53 * brokers)
}
