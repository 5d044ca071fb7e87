// `kafka.replay()` equals its model on three brokers, while responses are lost and brokers restart.
import { test } from 'tap'
import type { Kafka } from '../../../../clients/kafkajs/index.ts'
import { byForm } from '../../../form.ts'
import { startCluster } from '../../../harness/brokers.ts'
import { Stage } from '../stage.ts'
import { checkAgainstModel, MODEL_SETTINGS } from './model.ts'

test('a replay and its continuations deliver each committed record once, in order', async t => {
  const cluster = await startCluster({ settings: MODEL_SETTINGS })
  t.teardown(() => cluster.stop())
  const stage = new Stage(t, cluster)
  let faults = 0
  const fault = async (choice: number): Promise<void> => {
    if (faults++ % 8 === 0) {
      const nodeId = 1 + (choice % 3)
      await cluster.kill(nodeId)
      await cluster.restart(nodeId)
    } else if (choice % 2 === 0) stage.loseResponse('Fetch', choice % 10)
    else cluster.faults.fail('Fetch', 'NOT_LEADER_OR_FOLLOWER', { times: 2 })
  }
  const world = { kafka: stage.kafka as Kafka, admin: stage.admin, tag: 'model', fault }
  await checkAgainstModel(world, byForm({ short: 2, long: 6 }), 12)
  t.ok(faults > 0)
})
