// Where a consumer of `moldau/kafkajs` starts to read: the rule, and its use through restarts, deploys and quiet times.
import { test } from 'tap'
import { type Facts, ownOf, type Progress, startOf } from '../../../clients/kafkajs/consumer/group/start.ts'
import { EARLIEST, INFERRED_START, INITIAL_COMMIT, LATEST } from '../../../protocol/constants.ts'
import { GROUP, PROTOCOLS, Scene, STANDARD, TOPIC } from './simulated-group.ts'
import { numbers } from './stage.ts'

test('the start of a partition', async t => {
  const none: Facts = {
    stored: { offset: LATEST },
    own: undefined,
    fromBeginning: false,
    isNew: false,
    earlierEnd: undefined
  }
  const commit = { offset: 10 }
  const rows: [Partial<Facts>, number, string][] = [
    [{}, LATEST, 'end'],
    [{ earlierEnd: 7 }, 7, 'end'],
    [{ isNew: true, earlierEnd: 7 }, EARLIEST, 'beginning'],
    [{ fromBeginning: true, earlierEnd: 7 }, EARLIEST, 'beginning'],
    [{ own: { offset: 5 }, fromBeginning: true, isNew: true }, 5, 'own'],
    [{ stored: commit, fromBeginning: true, isNew: true, earlierEnd: 7 }, 10, 'commit'],
    [{ stored: { offset: 0 } }, 0, 'commit'],
    [{ stored: commit, own: { offset: 5 } }, 10, 'commit'],
    [{ stored: commit, own: { offset: 5, despite: 10 } }, 5, 'own'],
    [{ stored: commit, own: { offset: 5, despite: 9 } }, 10, 'commit'],
    [{ stored: { offset: EARLIEST }, own: { offset: 5 } }, EARLIEST, 'commit'],
    [{ stored: { offset: EARLIEST }, own: { offset: 5, despite: 0 } }, 5, 'own']
  ]
  for (const metadata of [INITIAL_COMMIT, INFERRED_START]) {
    const stored = { offset: 10, metadata }
    rows.push(
      [{ stored, isNew: true, earlierEnd: 7 }, 10, 'provisional'],
      [{ stored, own: { offset: 5 } }, 5, 'own'],
      [{ stored, fromBeginning: true }, EARLIEST, 'beginning']
    )
  }
  for (const [facts, offset, source] of rows)
    t.strictSame(startOf({ ...none, ...facts }), { offset, source }, JSON.stringify(facts))
})

test('what a consumer remembers of a partition', async t => {
  const reader: Progress = {
    position: 9,
    sought: undefined,
    isStartStored: true,
    expectsCommit: false
  }
  const sought = { offset: 5, base: 20 }
  const rows: [Partial<Progress>, ReturnType<typeof ownOf>][] = [
    [{}, undefined],
    [{ sought }, { offset: 9, despite: 20 }],
    [{ expectsCommit: true }, undefined],
    [
      { expectsCommit: true, sought },
      { offset: 5, despite: 20 }
    ],
    [
      { expectsCommit: true, isStartStored: false },
      { offset: 9, despite: undefined }
    ]
  ]
  for (const [progress, own] of rows) t.strictSame(ownOf({ ...reader, ...progress }), own, JSON.stringify(progress))
})

for (const groupProtocol of PROTOCOLS) {
  for (const [commits, expected] of [
    [false, numbers(4, 1)],
    [true, ['1', '2', ...numbers(4, 1)]]
  ] as const) {
    test(`${groupProtocol}: after a seek and a restart, an application that commits: ${commits} reads ${expected}`, t =>
      Scene.play(async scene => {
        await scene.write(numbers(5))
        const { consumer, handled, crashes } = await scene.process().read({
          groupProtocol,
          autoCommit: false,
          retry: { retries: 0 },
          ...(commits && { commitInitialOffsets: true }),
          async eachMessage({ message }): Promise<void> {
            if (message.offset === '3' && crashes.length === 0) throw new Error('down')
          }
        })
        consumer.seek({ topic: TOPIC, partition: 0, offset: '1' })
        await scene.run(5000)
        t.strictSame(handled, expected)
      }))
  }

  test(`${groupProtocol}: a run without records does not override a later fromBeginning`, t =>
    Scene.play(async scene => {
      await scene.write(['0'])
      const { consumer } = await scene.process().read({ groupProtocol, autoCommit: false })
      await scene.until(consumer.disconnect())
      const { handled } = await scene.process().read({ groupProtocol, autoCommit: false, fromBeginning: true })
      await scene.run(1000)
      t.strictSame(handled, ['0'])
    }))

  test(`${groupProtocol}: a seek for another member's partition does not apply at a later deploy`, t =>
    Scene.play(async scene => {
      const first = await scene.process().read({ groupProtocol })
      const second = await scene.process().read({ groupProtocol })
      await scene.run(5000)
      const { partition } = second.consumer.status().partitions[0]!
      await scene.write(['0'], partition)
      first.consumer.seek({ topic: TOPIC, partition, offset: '0' })
      await scene.run(1000)
      await scene.until(second.consumer.disconnect())
      await scene.write(['1'], partition)
      await scene.run(5000)
      t.strictSame([first.handled, second.handled], [['1'], ['0']])
    }))

  test(`${groupProtocol}: the successor of a dead member reads an added partition from its beginning`, t =>
    Scene.play(async scene => {
      const dead = scene.process()
      await dead.read({ groupProtocol })
      dead.setDown(true)
      await scene.until(scene.admin.createPartitions({ topicPartitions: [{ topic: TOPIC, count: 3 }] }))
      await scene.write(['0'], 2)
      const { handled } = await scene.process().read({ groupProtocol })
      await scene.run(15_000)
      t.strictSame(handled, ['0'])
    }))

  test(`${groupProtocol}: a paused consumer reads a re-created topic from its beginning`, t =>
    Scene.play(async scene => {
      const { consumer, handled } = await scene.process().read({ groupProtocol, heartbeatInterval: 3000 })
      await scene.write(numbers(2))
      await scene.run(1000)
      consumer.pause([{ topic: TOPIC }])
      await scene.run(7000)
      await scene.until(scene.admin.deleteTopics({ topics: [TOPIC] }))
      await scene.create(TOPIC, 2)
      await scene.write(numbers(3, 2))
      consumer.resume([{ topic: TOPIC }])
      await scene.run(10_000)
      t.strictSame(handled, numbers(5))
    }, STANDARD))
}

test('a reader that never commits keeps its position in a classic rebalance', t =>
  Scene.play(async scene => {
    await scene.create('other', 1)
    await scene.write(numbers(2))
    const { consumer, handled } = await scene.process().read({ autoCommit: false })
    consumer.pause([{ topic: TOPIC }])
    consumer.seek({ topic: TOPIC, partition: 0, offset: '1' })
    await scene.run(1000)
    await scene.process().read({ autoCommit: false, topics: ['other'] })
    consumer.resume([{ topic: TOPIC }])
    await scene.run(5000)
    t.strictSame(handled, ['1'])
  }))

test('a static member that adds a topic gets what is sent after run() has resolved', t =>
  Scene.play(async scene => {
    const member = { groupProtocol: 'consumer', groupInstanceId: 'one' } as const
    await scene.create('added', 1)
    await scene.until((await scene.process().read(member)).consumer.disconnect())
    const { handled } = await scene.process().read({ ...member, topics: [TOPIC, 'added'] })
    await scene.write(['0'], 0, 'added')
    await scene.run(5000)
    t.strictSame(handled, ['0'])
  }))

const SHORT_RETENTION = { 'offsets.retention.minutes': 1, 'offsets.retention.check.interval.ms': 1000 }

test('the offsets of a group of KIP-848 outlast a short stop and a restart of the broker, and then expire', t =>
  Scene.play(async scene => {
    const { consumer } = await scene.process().read({ groupProtocol: 'consumer' })
    await scene.run(70_000)
    await scene.until(consumer.disconnect())
    await scene.run(10_000)
    scene.world.node(1).kill()
    await scene.world.start()
    await scene.run(10_000)
    t.strictSame(await scene.committed(), ['0', '0'])
    await scene.run(45_000)
    t.strictSame(await scene.committed(), ['-1', '-1'])
  }, SHORT_RETENTION))

test("a topic's offsets outlast a short stop of its only reader in a running group, and then expire", t =>
  Scene.play(async scene => {
    await scene.create('other', 1)
    await scene.process().read({ topics: ['other'] })
    const { consumer } = await scene.process().read()
    await scene.run(70_000)
    await scene.until(consumer.disconnect())
    await scene.run(10_000)
    t.strictSame(await scene.committed(), ['0', '0'])
    await scene.run(55_000)
    t.strictSame(await scene.committed(), ['-1', '-1'])
  }, SHORT_RETENTION))

test('as on Apache Kafka, a member commits quiet offsets again, but none that a transaction may replace', t =>
  Scene.play(async scene => {
    const { consumer } = await scene
      .process()
      .read({ groupProtocol: 'consumer', autoCommit: false, commitInitialOffsets: true })
    let commits = 0
    consumer.on(consumer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === 'OffsetCommit') commits++
    })
    await scene.run(50_000)
    t.equal(commits, 3)
    for (const partition of [0, 1]) await scene.write(['0'], partition)
    await scene.run(50_000)
    t.equal(commits, 3)
  }, STANDARD))

test('a seek after run() waits for the partitions of a killed predecessor', t =>
  Scene.play(async scene => {
    const options = { groupProtocol: 'consumer', autoCommit: false, commitInitialOffsets: false } as const
    const killed = scene.process()
    await killed.read(options)
    killed.silence()
    await scene.write(['a'])
    const { consumer, handled } = await scene.process().read(options)
    consumer.seek({ topic: TOPIC, partition: 0, offset: '0' })
    await scene.run(60_000)
    t.strictSame(handled, ['a'])
  }))

test('a seek is not repeated after a transaction has committed the former offset again', t =>
  Scene.play(async scene => {
    const service = scene.process()
    const producer = service.kafka.producer({ transactionalId: 'billing' })
    await scene.until(producer.connect())
    const { consumer, handled } = await service.read({
      autoCommit: false,
      async eachMessage({ topic, partition, message }) {
        const transaction = await producer.transaction()
        const partitions = [{ partition, offset: String(Number(message.offset) + 1) }]
        await transaction.sendOffsets({ consumerGroupId: GROUP, topics: [{ topic, partitions }] })
        await transaction.commit()
      }
    })
    await scene.write(['a', 'b'])
    await scene.run(1000)
    consumer.seek({ topic: TOPIC, partition: 0, offset: '0' })
    await scene.run(1000)
    await scene.until(scene.admin.createPartitions({ topicPartitions: [{ topic: TOPIC, count: 3 }] }))
    await scene.run(20_000)
    t.strictSame(handled, ['a', 'b', 'a', 'b'])
  }))
