// Nodes of a release before the previous one are refused. The registrations that they have left behind stop nothing.
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import { controllerFeatures, OWN_FEATURES } from '../../../replication/controller/activation.ts'
import { SINCE_PREVIOUS_RELEASE } from '../../../replication/metadata/programs.ts'
import { type MetadataRecord, recordAt } from '../../../replication/metadata/records.ts'
import { shows } from '../../harness/shows.ts'
import { idOf, registration } from '../../replication/controller/cluster.ts'
import { type Life, Node } from './fixture.ts'

const REFUSAL = /runs a moldau release before .* release by release, or stop all nodes/
const OLD_FEATURES = {
  'with marks': controllerFeatures(true).filter(each => each.name !== SINCE_PREVIOUS_RELEASE.name),
  'without marks': [...OWN_FEATURES]
}

const store = (life: Life, record: MetadataRecord) =>
  life.controller.decide(() => ({ records: [record], response: null }))

const refusalsIn = (node: Node): unknown[] =>
  node.lines.filter(line => REFUSAL.test(line)).map(line => JSON.parse(line))

for (const [kind, features] of Object.entries(OLD_FEATURES)) {
  test(`the controller refuses an old broker and an old controller ${kind}`, async t => {
    const node = new Node()
    const life = await node.start()
    const { channel, catalog, image } = life
    const broker = await channel.registerBroker({ ...registration(2), clusterId: catalog.clusterId!, features })
    t.equal(errorName(broker.errorCode), 'UNSUPPORTED_VERSION')
    const controller = { controllerId: 3, incarnationId: idOf('old'), listeners: [], features }
    for (const _attempt of [1, 2])
      t.equal(errorName((await channel.registerController(controller)).errorCode), 'INVALID_REGISTRATION')
    t.strictSame([image.brokers.has(2), image.controllers.has(3)], [false, false])
    shows(t, refusalsIn(node), [{ brokerId: 2 }, { controllerId: 3 }])
    await life.stop()
  })

  test(`an old broker ${kind} that is registered already stays fenced until it is upgraded`, async t => {
    const node = new Node()
    const life = await node.start()
    const { channel, catalog, image } = life
    await store(life, recordAt(33, 'RegisterBrokerRecord', { brokerId: 2, brokerEpoch: 1, fenced: true, features }))
    const beat = async (brokerEpoch: number) => {
      const { errorCode } = await channel.heartbeat({ brokerId: 2, brokerEpoch, currentMetadataOffset: brokerEpoch })
      return [errorName(errorCode), image.brokers.get(2)?.fenced]
    }
    for (const _attempt of [1, 2]) t.strictSame(await beat(1), ['UNSUPPORTED_VERSION', true])
    shows(t, refusalsIn(node), [{ brokerId: 2 }])
    const upgraded = await channel.registerBroker({ ...registration(2), clusterId: catalog.clusterId! })
    t.strictSame(await beat(upgraded.brokerEpoch), ['NONE', false])
    await life.stop()
  })

  test(`a node refuses an old active controller ${kind}, but starts on its registration`, async t => {
    const node = new Node()
    const life = await node.start()
    const old = { controllerId: 1, incarnationId: idOf('old'), features }
    await t.rejects(store(life, recordAt(33, 'RegisterControllerRecord', old)))
    shows(t, refusalsIn(node), [{ msg: 'metadata-quorum-failed' }])
    t.ok(life.controller.metadataLog.hasEnded)
    life.crash('keep')
    const next = await node.start()
    t.equal(await next.create('orders'), 'NONE')
    await next.stop()
  })
}

test('a node registers with every mark that 0.8.0 reads', async t => {
  const life = await new Node().start()
  const missing = ({ features }: { features: readonly { name: string }[] }, marks: string) =>
    marks.split(/\s+/).filter(mark => !features.some(each => each.name === `moldau.${mark}`))
  const ofAll = 'knows.tiering lists.queue.topics min.isr widens.delivery.limits'
  const ofBrokers = 'checks.stamps finds.consumers knows.kafkajs'
  t.strictSame(missing(life.image.brokers.get(1)!, `${ofAll} ${ofBrokers}`), [])
  t.strictSame(missing(life.image.controllers.get(1)!, `${ofAll} knows.health`), [])
  await life.stop()
})
