// The lag in `consumer.status()`. All times are simulated.
import { test } from 'tap'
import { Scene } from './simulated.ts'

test('the lag of a slow consumer grows with its backlog, and outlasts an outage', t =>
  Scene.play(async scene => {
    const { consumer, handled } = await scene.read(scene.kafka(), { maxBytesPerPartition: 1000 }, () =>
      scene.pause(500)
    )
    for (let count = 0; count < 10; count++) await scene.write(200)
    await scene.pause(6000)
    t.equal(consumer.status().lag, 2000 - handled.length)
    await scene.world.node(1).stop()
    await scene.pause(12_000)
    t.equal(consumer.status().lag, 2000 - handled.length)
  }))

test('the lag of an idle partition is known after a rebalance', t =>
  Scene.play(async scene => {
    const { consumer } = await scene.read(scene.kafka())
    await scene.pause(3000)
    await scene.read(scene.kafka())
    await scene.pause(3000)
    t.strictSame(
      consumer.status().partitions.map(each => each.lag),
      [0]
    )
  }))

test('a crashed consumer keeps its last lag', t =>
  Scene.play(async scene => {
    await scene.write(7)
    const retry = { retries: 0, restartOnFailure: async () => false }
    const { consumer } = await scene.read(scene.kafka(), { retry }, () => Promise.reject(new Error('no database')))
    await scene.pause(3000)
    const { state, lag } = consumer.status()
    t.strictSame({ state, lag }, { state: 'crashed', lag: 7 })
  }))
