// Tests that a queue guards the retention of the topics that it reads, and of no others.
import { type Test, test } from 'tap'
import { CONTROLLER_PORT } from '../../../../clients/simulate/world/layout.ts'
import { deleteGroups } from '../../../../protocol/messages/delete-groups.ts'
import { deleteShareGroupOffsets } from '../../../../protocol/messages/delete-share-group-offsets.ts'
import { controllerFeatures } from '../../../../replication/controller/activation.ts'
import { areQueueTopicsListed, queueTopicsTable } from '../../../../replication/metadata/queue-topics.ts'
import { KAFKA_FEATURES } from '../../../replication/controller/cluster.ts'
import { assertNoErrors, DEAD_LETTER_TOPIC, Stage } from '../stage.ts'
import { ENABLE, GROUP } from './fixture.ts'

/** `jobs` and `mails` have a record each, and the stopped queue reads `jobs`. */
async function started(t: Test) {
  const stage = await Stage.start(t)
  await stage.create(['jobs', 'mails'], [[1, 2, 3]])
  await stage.create(['dlq.all'], [[1, 2, 3]], { [ENABLE]: true })
  await stage.produce(['jobs', 'mails'], 1)
  t.equal(await stage.subscribe(GROUP, 'jobs'), 'NONE')
  const replicaOf = (name: string) => stage.services(1).partitions.get(stage.topic(name).topicId, 0)
  return {
    stage,
    setDeadLetters: (topic: string | null) => stage.set('GROUP', [GROUP], DEAD_LETTER_TOPIC, topic),
    async listed(): Promise<string[] | undefined> {
      await stage.world.run(1000)
      const { image } = stage.services().metadata
      const topicIds = queueTopicsTable.entry(GROUP).read(image)
      return topicIds?.map(each => image.topicsById.get(each)?.name ?? each).sort()
    },
    /** Returns the number of all dead letters. */
    async expire(name: string): Promise<number> {
      await stage.set('TOPIC', [name], 'retention.ms', '1')
      await stage.until(`the retention of ${name}`, () => replicaOf(name)?.logStartOffset === 1)
      return replicaOf('dlq.all')?.highWatermark ?? 0
    }
  }
}

test('a queue that gets dead letters while it is stopped guards its topic', async t => {
  const { setDeadLetters, listed, expire } = await started(t)
  t.equal(await listed(), undefined)
  await setDeadLetters('dlq.all')
  t.strictSame(await listed(), ['jobs'])
  t.strictSame([await expire('mails'), await expire('jobs')], [0, 1])
})

test('a queue without an entry guards its topic, and gets an entry when the last Kafka broker is gone', async t => {
  const { stage, setDeadLetters, listed, expire } = await started(t)
  const removeKafkaBroker = await stage.addKafkaBroker()
  await setDeadLetters('dlq.all')
  t.equal(await listed(), undefined)
  t.strictSame([await expire('mails'), await expire('jobs')], [0, 1])
  await removeKafkaBroker()
  t.strictSame(await listed(), ['jobs'])
})

test('beside a Kafka broker, an entry may be outdated, and does not count', async t => {
  const { stage, setDeadLetters, listed, expire } = await started(t)
  await setDeadLetters('dlq.all')
  await listed()
  const removeKafkaBroker = await stage.addKafkaBroker()
  t.equal(await stage.subscribe(GROUP, 'mails'), 'NONE')
  t.strictSame(await listed(), ['jobs'])
  t.equal(await expire('mails'), 1)
  await removeKafkaBroker()
  t.strictSame(await listed(), ['jobs', 'mails'])
})

test('entries are not used while a voter that is only a controller runs Apache Kafka', async t => {
  const { stage } = await started(t)
  const { channel, metadata, random } = stage.services()
  const register = async (features: ReturnType<typeof controllerFeatures>): Promise<boolean[]> => {
    const listeners = [...metadata.image.controllers.get(1)!.endPoints]
    const request = { controllerId: 7, incarnationId: random.uuid(), listeners, features: [...features] }
    assertNoErrors([await stage.done(channel.registerController(request))])
    await stage.world.run(1000)
    return [[1, 2, 3], [1, 2, 7], []].map(voters => areQueueTopicsListed(metadata.image, voters))
  }
  t.strictSame(await register(KAFKA_FEATURES), [true, false, false])
  t.strictSame(await register(controllerFeatures(false)), [true, true, true])
})

test('while the controller is away, a queue can be reset, but gets no new topic', async t => {
  const { stage, setDeadLetters, listed, expire } = await started(t)
  await setDeadLetters('dlq.all')
  await listed()
  const block = (isBlocked: boolean): void => {
    for (const from of stage.world.nodes)
      for (const to of stage.world.nodes) stage.world.network.setBlocked(from.host, to.host, CONTROLLER_PORT, isBlocked)
  }
  block(true)
  await stage.world.run(5000)
  t.equal(await stage.subscribe(GROUP, 'jobs'), 'NONE')
  t.equal(await stage.subscribe(GROUP, 'mails'), 'COORDINATOR_NOT_AVAILABLE')
  block(false)
  await stage.world.run(60_000)
  t.equal(await stage.subscribe(GROUP, 'mails'), 'NONE')
  t.strictSame(await listed(), ['jobs', 'mails'])
  t.equal(await expire('mails'), 1)
})

test('an entry follows the topics of its queue, and ends with the dead letters and the pause', async t => {
  const { stage, setDeadLetters, listed } = await started(t)
  await setDeadLetters('dlq.all')
  await stage.subscribe(GROUP, 'mails')
  const request = { groupId: GROUP, topics: [{ topicName: 'jobs' }] }
  assertNoErrors((await stage.send(deleteShareGroupOffsets, 0, request, stage.coordinator)).responses)
  t.strictSame(await listed(), ['mails'])
  await stage.set('GROUP', [GROUP], 'moldau.share.paused', 'true')
  await setDeadLetters(null)
  t.strictSame(await listed(), ['mails'])
  assertNoErrors((await stage.send(deleteGroups, 2, { groupsNames: [GROUP] }, stage.coordinator)).results)
  t.strictSame(await listed(), [])
  await stage.set('GROUP', [GROUP], 'moldau.share.paused', null)
  t.equal(await listed(), undefined)
})
