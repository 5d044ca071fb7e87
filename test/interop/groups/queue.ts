// queue() uses only Kafka's protocol. This suite runs the queue scenarios on the tested broker, and then on Apache
// Kafka (4.2 or later) with the same number of nodes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { run } from '../../clients/commands/command-process.ts'
import { POLICY_SCENARIOS } from '../../clients/queue/policy-scenarios.ts'
import { SCENARIOS, surviveFaults } from '../../clients/queue/scenarios.ts'
import { numbers, QUEUE_SETTINGS, Stage, titleOf } from '../../clients/queue/stage.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'

const LOCK_MS = 2000

/** These scenarios take real time, because the clock of Apache Kafka cannot be moved. */
const TIMED_SCENARIOS: typeof SCENARIOS = {
  async 'a job that takes longer than its lock is renewed'(stage) {
    await stage.set('share.record.lock.duration.ms', String(LOCK_MS))
    await stage.fill(['a'])
    const job = await stage.worker()()
    await sleep(2.5 * LOCK_MS)
    await job.accept()
    await stage.finished()
  },

  async 'a delay that is longer than the lock is kept'(stage) {
    await stage.set('share.record.lock.duration.ms', String(LOCK_MS))
    await stage.fill(['a'])
    const next = stage.worker()
    const job = await next()
    const early = sleep(1.5 * LOCK_MS, 'nothing')
    await job.release({ delayMs: 2 * LOCK_MS })
    const again = next()
    assert.equal(await Promise.race([early, again]), 'nothing')
    assert.equal(titleOf(await again), 'a#2')
  },

  async 'a lock expires if the group forbids renewals'(stage) {
    await stage.set('share.record.lock.duration.ms', String(LOCK_MS))
    await stage.set('share.renew.acknowledge.enable', 'false')
    await stage.fill(['a'])
    const job = await stage.worker()()
    await once(job.signal, 'abort')
    await assert.rejects(job.accept(), { code: 'ERR_LOCK_LOST' })
    assert.deepEqual(await stage.take(1), ['a#2'])
  }
}

const KAFKA_SCENARIOS: typeof SCENARIOS = {
  async 'order and delayed jobs are refused'(stage) {
    await stage.fill([])
    const unsupported = { code: 'ERR_UNSUPPORTED_VERSION' }
    await assert.rejects(stage.worker({ order: 'key' })(), unsupported)
    await assert.rejects(stage.worker({ delays: true })(), unsupported)
    await assert.rejects(stage.queue().add('a', { delayMs: 60_000 }), unsupported)
  },

  async 'the first job creates its topic, and attempts beyond the range are refused'(stage) {
    assert.deepEqual(await stage.queue().add('a'), { topic: stage.name, partition: 0, offset: 0 })
    for (const attempts of [1, 11])
      await assert.rejects(stage.worker({ attempts })(), /cannot apply 'attempts'.*share.delivery.count.limit/)
    assert.deepEqual(await stage.take(1), ['a#1'])
  },

  async 'the default backoff of a failing job does not stop its partition'(stage) {
    await stage.set('share.partition.max.record.locks', '100')
    await stage.fill(numbers(300))
    void stage.queue({ concurrency: 8 }).run(job => assert.notEqual(job.text, '0'))
    await stage.finished()
  }
}

const COMMANDS = 'moldau group configures, describes, moves and deletes a queue, and sends its dead letters back'

async function commands(stage: Stage): Promise<void> {
  const group = async (verb: string, ...flags: string[]): Promise<string> => {
    const { code, out, err } = await run(stage, ['group', verb, stage.name, ...flags])
    assert.equal(code, 0, err)
    return String(out)
  }
  await stage.fill(['a'])
  await group('configure', '--deliveries', '3')
  await stage.take(1, 'reject')
  await stage.finished()
  assert.match(await group('describe'), /share group, Empty.*dead letters: 1 in/s)
  assert.match(await group('redrive'), /^sent 1 record /)
  assert.match(await group('redrive'), /^sent 0 records /)
  await group('seek', '--to', 'start')
  assert.deepEqual(await stage.take(2), ['a#1', 'a#1'])
  await group('delete')
}

async function refusal(stage: Stage): Promise<void> {
  await stage.fill(['a'])
  const expected = { code: 'ERR_UNSUPPORTED_VERSION', message: /pass deadLetters: false/ }
  await assert.rejects(stage.worker({ deadLetters: undefined })(), expected)
}

async function checkScenarios({ kind, bootstrap, nodes, tag }: Target, checks: Checks): Promise<void> {
  const ofKind = kind === 'kafka' ? KAFKA_SCENARIOS : {}
  const { out } = await run({ bootstrap }, ['config', 'get', 'group:any', '--all'])
  const hasDeadLetters = out.includes('deadletterqueue')
  const use = (name: string, scenario: (stage: Stage) => Promise<void>): Promise<void> =>
    Stage.use(bootstrap, `${name}-${tag}`, stage => {
      if (!hasDeadLetters) stage.baseOptions = { deadLetters: false }
      return scenario(stage)
    })
  for (const [index, [title, scenario]] of Object.entries({
    ...SCENARIOS,
    ...POLICY_SCENARIOS,
    ...TIMED_SCENARIOS,
    ...ofKind
  }).entries()) {
    await checks.check(`${kind}: ${title}`, () => use(`queue-${index}`, scenario))
  }
  if (hasDeadLetters) await checks.check(`${kind}: ${COMMANDS}`, () => use('commands', commands))
  else
    await checks.check(`${kind}: a worker that cannot keep failed jobs does not start`, () => use('refusal', refusal))
  const restart = async (nodeId: number): Promise<void> => {
    await nodes[nodeId - 1]?.stop()
    await nodes[nodeId - 1]?.start()
  }
  const restarts = () => use('restarts', stage => surviveFaults(stage, restart))
  await checks.check(`${kind}: a worker continues after the restart of each broker`, restarts, { limitMs: 240_000 })
}

export const queueClient: Suite = {
  name: 'queue-client',
  unhealthy: 'jobs are rejected and discarded on purpose',
  settings: QUEUE_SETTINGS,
  async run(target, checks) {
    await checkScenarios(target, checks)
    if (target.kind !== 'moldau') return
    if (target.tools === undefined) return checks.skip('kafka', noTools)
    const which = { kind: 'kafka', program: target.tools.program } as const
    const kafka = await startBroker(which, join(target.scratch, 'kafka'), QUEUE_SETTINGS, target.nodes.length)
    try {
      await checkScenarios({ ...target, ...kafka, kind: 'kafka' }, checks)
    } finally {
      await kafka.stop()
    }
  }
}
