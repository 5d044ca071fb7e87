// Producers and consumers of kafkajs keep their kinds of metadata through a series of kills. All times are simulated.
import { test } from 'tap'
import type { Connection } from '../../../../broker/net/connection.ts'
import { CONSUMER_OFFSETS } from '../../../../protocol/constants.ts'
import { SPREAD } from './fixture.ts'
import { Scene } from './simulated.ts'

const MEMBERS = ['first', 'second']

/** The connections of the members that a refresh has given a gateway. A seed gets one before it shows its use. */
function connectionsWithGateway({ world }: Scene): number {
  const clients = world.brokers.flatMap(({ services }) => {
    const connections = [...(services?.measures.connections ?? [])] as Connection[]
    return connections
      .filter(each => MEMBERS.includes(each.clientId ?? ''))
      .map(each => services!.kafkajs.clientOf(each))
  })
  return clients.filter(each => each.view?.hasGateway && !each.isSeed).length
}

test('members keep the true leaders, and read every record of a resolved send', t =>
  Scene.play(1, [...SPREAD, ...SPREAD], async scene => {
    const { world } = scene
    const readers = []
    for (const name of MEMBERS) readers.push(await scene.read(scene.groupAt(1), { kafka: scene.kafka(name) }))
    await scene.send({ everyMs: 100, size: 8, lanes: 2 })
    let mostWithGateway = 0
    for (const nodeId of [1, 2, 3, 1, 2, 3]) {
      world.node(nodeId).kill()
      for (let second = 0; second < 12; second++) {
        await world.run(1000)
        mostWithGateway = Math.max(mostWithGateway, connectionsWithGateway(scene))
      }
      await scene.until(world.node(nodeId).start())
      await world.run(3000)
    }
    await scene.finish()
    t.strictSame({ mostWithGateway, rejections: scene.rejections }, { mostWithGateway: 0, rejections: [] })
    t.ok(scene.longestDelayMs(...readers) < Number.POSITIVE_INFINITY)
  }))

test('a returned broker is hidden from consumers for one sleep of kafkajs, unless they need it', t =>
  Scene.play(1, SPREAD, async ({ world }) => {
    const listed = (leaderId: number) => {
      const brokers = [1, 2, 3].map(nodeId => ({ nodeId }))
      const response = { brokers, topics: [{ partitions: [{ leaderId }] }] }
      return world
        .node(1)
        .services!.kafkajs.returned.hiddenIn(response)
        .brokers!.map(each => each.nodeId)
    }
    const { metadata } = world.node(1).services!
    const coordinates = () =>
      metadata.image.topicsByName.get(CONSUMER_OFFSETS)!.partitions.some(each => each.leader === 2)
    t.strictSame(listed(1), [1, 2, 3], 'a broker that has never left')
    await world.until(world.node(2).stop(), 30_000)
    await world.until(world.node(2).start(), 30_000)
    await world.run(100)
    t.strictSame([coordinates(), listed(1), listed(2)], [false, [1, 3], [1, 2, 3]])
    await world.run(5000)
    t.strictSame(listed(1), [1, 2, 3])
  }))
