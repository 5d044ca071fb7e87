// A consumer of `moldau/kafkajs` stays the same member through outages and restarts, and ends within its deadline.
import { test } from 'tap'
import { GROUP, PROTOCOLS, type Process, Scene, TOPIC } from './simulated-group.ts'
import { numbers } from './stage.ts'

/** Longer than the retries of a member, which therefore restarts. */
const OUTAGE_MS = 42_000
const GRACE_MS = 7000

async function transactionsOf(scene: Scene, { kafka }: Process, transactionalId: string) {
  const producer = kafka.producer({ transactionalId, deliveryTimeout: 120_000, transactionTimeout: 300_000 })
  await scene.until(producer.connect())
  /** Resolves with the outcome. `between` runs in the open transaction. */
  return async (offset: string, between = async () => {}): Promise<string> => {
    const transaction = await producer.transaction()
    await between()
    try {
      const topics = [{ topic: TOPIC, partitions: [{ partition: 0, offset }] }]
      await transaction.sendOffsets({ consumerGroupId: GROUP, topics })
      await transaction.commit()
      return 'committed'
    } catch {
      await transaction.abort()
      return 'rejected'
    }
  }
}

for (const groupProtocol of PROTOCOLS) {
  const manual = { groupProtocol, autoCommit: false, fromBeginning: true }

  for (const groupInstanceId of [undefined, 'one']) {
    test(`${groupProtocol}, instance id ${groupInstanceId}: after an outage, a member does not wait for its former self`, t =>
      Scene.play(async scene => {
        const { handled } = await scene.process().read({ groupProtocol, groupInstanceId })
        scene.world.node(1).kill()
        await scene.run(OUTAGE_MS)
        await scene.world.start()
        await scene.write(['0'])
        await scene.run(15_000)
        t.strictSame(handled, ['0'])
      }))
  }

  test(`${groupProtocol}: a consumer that is restarting cannot send the offsets of its successor's partition`, t =>
    Scene.play(async scene => {
      const first = scene.process()
      const flush = await transactionsOf(scene, first, 'first')
      await scene.write(numbers(2))
      await first.read({ ...manual, retry: { restartOnFailure: () => first.pause(60_000).then(() => true) } })
      await scene.run(1000)
      first.setDown(true)
      await scene.run(OUTAGE_MS)
      await scene.process().read({ groupProtocol, fromBeginning: true })
      await scene.run(10_000)
      first.setDown(false)
      t.strictSame([await scene.until(flush('1')), await scene.committed()], ['rejected', ['2', '-1']])
    }))

  test(`${groupProtocol}: a transaction cannot send offsets for records that its consumer has got again`, t =>
    Scene.play(async scene => {
      const only = scene.process()
      const flush = await transactionsOf(scene, only, 'only')
      await scene.write(numbers(2))
      const { handled } = await only.read(manual)
      await scene.run(1000)
      const late = flush('2', () => only.pause(OUTAGE_MS + 20_000))
      await scene.run(1000)
      only.setDown(true)
      await scene.run(OUTAGE_MS)
      only.setDown(false)
      t.strictSame([await scene.until(late), handled], ['rejected', ['0', '1', '0', '1']])
      t.equal(await scene.until(flush('2')), 'committed')
    }))

  for (const [successor, expected] of [
    ['none', 'committed'],
    ['running', 'rejected'],
    ['gone', 'rejected']
  ] as const) {
    test(`${groupProtocol}: offsets after disconnect() are ${expected} if the successor is ${successor}`, t =>
      Scene.play(async scene => {
        const first = scene.process()
        const flush = await transactionsOf(scene, first, 'first')
        await scene.write(numbers(2))
        const { consumer } = await first.read(manual)
        await scene.run(1000)
        await scene.until(consumer.disconnect())
        const next =
          successor === 'none' ? undefined : await scene.process().read({ ...manual, autoCommit: successor === 'gone' })
        await scene.run(1000)
        if (successor === 'gone') await scene.until(next!.consumer.disconnect())
        t.equal(await scene.until(flush('2')), expected)
      }))
  }

  test(`${groupProtocol}: a member without a connection handles nothing beside its successor`, t =>
    Scene.play(async scene => {
      const first = scene.process()
      await scene.write(numbers(100))
      const { handled } = await first.read({ groupProtocol, fromBeginning: true, eachMessage: () => first.pause(500) })
      await scene.run(2000)
      first.setDown(true)
      const successor = await scene.process().read({ groupProtocol, fromBeginning: true })
      await scene.world.waitFor(() => successor.handled.length > 0, 20_000)
      const running = handled.length + 1
      await scene.run(10_000)
      t.strictSame([successor.handled.length > 0, handled.slice(running)], [true, []])
    }))

  test(`${groupProtocol}: disconnect() gives up on a silent broker, also for a callback's commit, and is no crash`, t =>
    Scene.play(async scene => {
      const only = scene.process()
      const { consumer, crashes } = await only.read({
        groupProtocol,
        onPartitionsRevoked: (): Promise<void> => consumer.commitOffsets([{ topic: TOPIC, partition: 0, offset: '0' }])
      })
      only.silence()
      await scene.until(consumer.disconnect(), GRACE_MS)
      t.strictSame(crashes, [])
    }))

  test(`${groupProtocol}: the deadline of disconnect() begins after the last handler and callback`, t =>
    Scene.play(async scene => {
      const only = scene.process()
      const slow = () => only.pause(10_000)
      const { consumer } = await only.read({ groupProtocol, eachMessage: slow, onPartitionsRevoked: slow })
      await scene.write(['0'])
      await scene.run(1000)
      await scene.until(consumer.disconnect())
      t.strictSame(await scene.committed(), ['1', '0'])
    }))
}

test('a replaced static member that returns is the one that stops', t =>
  Scene.play(async scene => {
    const first = scene.process()
    const replaced = await first.read({ groupInstanceId: 'one' })
    first.setDown(true)
    const successor = await scene.process().read({ groupInstanceId: 'one' })
    await scene.run(OUTAGE_MS)
    first.setDown(false)
    await scene.run(20_000)
    t.strictSame([replaced.crashes.at(-1)?.error.type, successor.crashes], ['FENCED_INSTANCE_ID', []])
  }))

test('a static member whose handler learns of its replacement crashes with the same error', t =>
  Scene.play(async scene => {
    const isReplaced = Promise.withResolvers<void>()
    const eachMessage = async (): Promise<void> => {
      await isReplaced.promise
      await replaced.consumer.commitOffsets([{ topic: TOPIC, partition: 0, offset: '1' }])
    }
    const options = { groupInstanceId: 'one', heartbeatInterval: 20_000 }
    const replaced = await scene.process().read({ ...options, eachMessage })
    await scene.write(['0'])
    await scene.run(100)
    await scene.process().read(options)
    isReplaced.resolve()
    await scene.run(1000)
    t.strictSame(
      replaced.crashes.map(each => each.error.type),
      ['FENCED_INSTANCE_ID']
    )
  }))

test('disconnect() leaves a rebalance that waits for a dead member', t =>
  Scene.play(async scene => {
    const dead = scene.process()
    await dead.read()
    dead.silence()
    const { consumer, run } = await scene.process().subscribe()
    void run()
    await scene.run(2000)
    await scene.until(consumer.disconnect(), GRACE_MS)
    const { groups } = await scene.until(scene.admin.describeGroups([GROUP]))
    t.equal(groups[0]!.members.length, 1)
  }))

test('the pause between restarts grows while a callback keeps failing', t =>
  Scene.play(async scene => {
    const { crashes } = await scene.process().read({ onPartitionsAssigned: () => Promise.reject(new Error('down')) })
    await scene.run(30_000)
    t.equal(crashes.length, 7)
  }))

test('onPartitionsAssigned may outlast rebalanceTimeout, and never runs twice at once', t =>
  Scene.play(async scene => {
    const first = scene.process()
    const events: string[] = []
    const onPartitionsAssigned = async (): Promise<void> => {
      events.push('called')
      await first.pause(20_000)
      events.push('returned')
    }
    await scene.write(['0'])
    const { handled } = await first.read({ rebalanceTimeout: 5000, onPartitionsAssigned, fromBeginning: true })
    await scene.run(1000)
    t.strictSame(handled, ['0'])
    const second = await scene.process().read({ rebalanceTimeout: 5000 })
    await scene.until(second.consumer.disconnect())
    await scene.run(60_000)
    t.strictSame(events, ['called', 'returned', 'called', 'returned', 'called', 'returned'])
  }))

test("after disconnect(), an aborted transaction does not hide a successor's commit", t =>
  Scene.play(async scene => {
    const job = scene.process()
    const producer = job.kafka.producer({ transactionalId: 'job' })
    await scene.until(producer.connect())
    await scene.write(['a', 'b'])
    const { consumer } = await job.read({ autoCommit: false, fromBeginning: true })
    await scene.run(1000)
    await scene.until(consumer.disconnect())
    const offsets = { consumerGroupId: GROUP, topics: [{ topic: TOPIC, partitions: [{ partition: 0, offset: '2' }] }] }
    const aborted = await scene.until(producer.transaction())
    await scene.until(aborted.sendOffsets(offsets))
    await scene.until(aborted.abort())
    const successor = await scene.process().read({ fromBeginning: true })
    await scene.run(1000)
    await scene.until(successor.consumer.disconnect())
    const repeated = await scene.until(producer.transaction())
    await t.rejects(scene.until(repeated.sendOffsets(offsets)), /generation/i)
  }))
