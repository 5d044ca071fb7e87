// queue() uses only Kafka's protocol, so this suite runs it on Apache Kafka (4.2 or later), which the suite starts
// itself. test/clients/queue/ runs the same scenarios on moldau.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { SCENARIOS, surviveFaults } from '../clients/queue/scenarios.ts'
import { QUEUE_SETTINGS, Stage } from '../clients/queue/stage.ts'
import type { Checks, Node, Suite } from './suite.ts'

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

export async function checkScenarios(
  bootstrap: string,
  nodes: readonly Node[],
  tag: string,
  checks: Checks
): Promise<void> {
  for (const [index, [title, scenario]] of Object.entries({ ...SCENARIOS, ...TIMED_SCENARIOS }).entries()) {
    await checks.check(title, () => Stage.use(bootstrap, `queue-${index}-${tag}`, scenario))
  }
  const restart = async (nodeId: number): Promise<void> => {
    await nodes[nodeId - 1]?.stop()
    await nodes[nodeId - 1]?.start()
  }
  const restarts = () => Stage.use(bootstrap, `restarts-${tag}`, stage => surviveFaults(stage, restart))
  await checks.check('a worker continues after the restart of each broker', restarts, { limitMs: 240_000 })
}

export const queueClient: Suite = {
  name: 'queue-client',
  settings: QUEUE_SETTINGS,
  async run(target, checks) {
    await checkScenarios(target.bootstrap, target.nodes, target.tag, checks)
  }
}
