// Plays each scene of frozen-node-stories.ts once. The times are simulated.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { frozenNode, ROLES, WORK } from './frozen-node-stories.ts'
import { onStage } from './half-broken-stories.ts'

for (const [seed, role] of (Object.keys(ROLES) as (keyof typeof ROLES)[]).entries()) {
  test(`all work continues within 3 s if ${role} freezes`, async t => {
    const { delaysMs, repeated } = await frozenNode(role, seed)
    for (const work of WORK) t.ok(delaysMs[work] <= 3000, `${work}: ${delaysMs[work]} ms`)
    t.strictSame(repeated, [])
  })
}

test('requests to a frozen controller are answered by its successor within 3 s', async t => {
  await onStage({ seed: 1 }, async stage => {
    const { world, controller, followers } = stage
    const { id: brokerId, services } = followers[0]!
    const topics = [{ name: 'later', numPartitions: 1, replicationFactor: 2 }]
    const fromMs = world.nowMs
    controller.pause()
    const requests = [
      services!.channel.allocateProducerIds({ brokerId, brokerEpoch: stage.brokerEpochOf(brokerId) }),
      services!.channel.createTopics({ topics, timeoutMs: 30_000 }).then(response => response.topics[0]!)
    ]
    const codes = (await world.until(Promise.all(requests), 60_000)).map(each => each.errorCode)
    t.strictSame(codes, [ErrorCode.NONE, ErrorCode.NONE])
    t.ok(world.nowMs - fromMs <= 3000, `${world.nowMs - fromMs} ms`)
  })
})
