// Retries, group settings and adding jobs, as they must work on moldau and on Apache Kafka.
import assert from 'node:assert/strict'
import type { Job } from '../../../clients/index.ts'
import { partitionOfKey } from '../../../protocol/records/partitioner.ts'
import { outputOf } from '../../harness/processes.ts'
import { until } from '../../harness/waiting.ts'
import type { SCENARIOS } from './scenarios.ts'
import { LIMIT_MS, numbers, Stage, titleOf } from './stage.ts'

export const HOUR_MS = 3_600_000

export const POLICY_SCENARIOS: typeof SCENARIOS = {
  async 'a job in its backoff or delay leaves its place to other jobs'(stage) {
    await stage.fill(['throws', 'delayed', 'good'])
    const jobs = stage.queue({ backoff: { firstMs: HOUR_MS }, stopTimeoutMs: HOUR_MS })
    const handled: string[] = []
    await jobs.run(async job => {
      handled.push(titleOf(job))
      if (job.text === 'throws') throw new Error('down')
      if (job.text === 'delayed') await job.release({ delayMs: HOUR_MS })
      else void jobs.close()
    })
    assert.deepEqual(handled, ['throws#1', 'delayed#1', 'good#1'])
  },

  async 'a job that times out is aborted, frees its place, and uses an attempt'(stage) {
    await stage.fill(['hangs'])
    const handled: Job[] = []
    void stage
      .queue({ attempts: 2, jobTimeoutMs: 1, backoff: { firstMs: 1 }, deadLetters: false })
      .run(job => new Promise(() => handled.push(job)))
    await until(async () => /timed out.* in delivery 2.*is discarded/.test(stage.warnings.join()), 'the report')
    await stage.finished()
    assert.deepEqual(
      handled.map(each => each.signal.reason.code),
      ['ERR_TIMEOUT', 'ERR_TIMEOUT']
    )
    await assert.rejects(handled[0]!.accept(), { code: 'ERR_TIMEOUT' })
  },

  async 'an idle worker gets the jobs of all partitions while another is busy'(stage) {
    await stage.fill(['long'], 4)
    await stage.worker()()
    await stage.write(numbers(4))
    assert.equal((await stage.take(4)).length, 4)
  },

  async 'further topics of a group keep their backlog, whether its workers start together or later'(stage) {
    const first = async (suffix: string, whileRunning?: () => Promise<unknown>): Promise<void> => {
      await Stage.use(stage.bootstrap, `${stage.name}-${suffix}`, async other => {
        await other.fill([suffix])
        assert.equal((await other.worker({ ...stage.baseOptions, group: stage.name })()).text, suffix)
        await whileRunning?.()
      })
    }
    await Promise.all([first('a', () => first('later')), first('b')])
  },

  async 'concurrent adds keep their order, and a job that is too large fails alone'(stage) {
    await stage.fill([], 3)
    const jobs = stage.queue()
    await Promise.all([
      jobs.add('0', { key: 'k', headers: { trace: 't' } }),
      assert.rejects(jobs.add(Buffer.alloc(2 << 20), { key: 'k' }), /MESSAGE_TOO_LARGE/),
      jobs.addAll(['1', '2'].map(value => ({ value, key: 'k' }))),
      jobs.add('3', { key: Buffer.from('k') })
    ])
    const job = await stage.worker()()
    assert.deepEqual(
      [job.partition, job.headers],
      [partitionOfKey('k', 3), [{ key: 'trace', value: Buffer.from('t') }]]
    )
    assert.deepEqual(await stage.take(3), ['1#1', '2#1', '3#1'])
  },

  async 'a process that only adds jobs exits by itself when they are stored'(stage) {
    await stage.fill([])
    const program = `require('moldau/queue').queue('${stage.name}', { group: 'any' }).add('a')`
    await outputOf([process.execPath, '-e', program], { env: { MOLDAU_BOOTSTRAP: stage.bootstrap }, timeout: LIMIT_MS })
    assert.deepEqual(await stage.take(1), ['a#1'])
  }
}
