// What a degraded broker means for a graceful shutdown and for stock kafkajs. The times are simulated.
import { test } from 'tap'
import { CONSUMER_OFFSETS } from '../../../protocol/constants.ts'
import { onStage, type Stage } from './half-broken-stories.ts'
import { Scene } from './late-request-stories.ts'

/** Stops a node while another is degraded. Returns the size of the smallest in-sync set until the handover has ended. */
async function smallestIsr(stage: Stage, recovers: boolean): Promise<number> {
  const {
    world,
    controller,
    followers: [degraded, stopping]
  } = stage
  degraded!.disk.stall(recovers ? 3000 : 60_000)
  await world.run(4000)
  let smallest = Number.POSITIVE_INFINITY
  controller.services!.metadata.onChange(() => {
    smallest = Math.min(smallest, ...stage.partitions(controller).map(partition => partition.isr.length))
  })
  void stopping!.stop()
  await world.run(4000)
  return smallest
}

test('a graceful shutdown waits for a replica that has recovered, but not without end', async t => {
  t.equal(await onStage({ seed: 1 }, stage => smallestIsr(stage, true)), 2)
  t.equal(await onStage({ seed: 1 }, stage => smallestIsr(stage, false)), 1)
})

test('consumers and producers leave a slow broker, which names the producers with acks=0', async t => {
  await Scene.play(async scene => {
    const { former, stage } = scene
    const producers = [await scene.start('plain'), await scene.start('idempotent', { idempotent: true })]
    producers.push(await scene.start('unawaiting', { acks: 0 }))
    const consumer = scene.kafka('consumer').consumer({ groupId: 'group' })
    await scene.finish(consumer.describeGroup().catch(() => null))
    await scene.lead(former, CONSUMER_OFFSETS)
    await scene.finish(
      consumer.subscribe({ topic: 'states' }).then(() => consumer.run({ eachMessage: async () => {} }))
    )
    const brokers = new Set<string>()
    stage.starve(former, 400, 50)
    await scene.run(20_000)
    t.strictSame(stage.verdicts, [`${former.id} slow`])
    consumer.on(consumer.events.REQUEST, ({ payload }) => brokers.add(payload.broker.split(':')[0]!))
    for (const value of ['a', 'b'])
      for (const [index, { send }] of producers.entries()) await scene.finish(send(value + index))
    await scene.run(4000)
    t.strictSame([brokers.size > 0, brokers.has(former.host)], [true, false])
    t.strictSame(former.services?.kafkajs.forwardedProducers, ['unawaiting'])
    t.equal((await scene.stored()).split(' ').sort().join(' '), 'a0 a1 a2 b0 b1 b2 idempotent plain unawaiting')
  })
})
