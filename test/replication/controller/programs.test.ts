// Registrations tell which nodes run Apache Kafka.
import { test } from 'tap'
import { controllerFeatures } from '../../../replication/controller/activation.ts'
import { kafkaNodeRefusal, kafkaNodes, mayDropRegistration } from '../../../replication/metadata/programs.ts'
import { cluster, heartbeat, KAFKA_FEATURES, restartAs, withTopic } from './cluster.ts'

test('marks and the list of an unmarked release mean moldau, in whatever order the marks come', async t => {
  const on = cluster([1, 2])
  restartAs(on, 2, controllerFeatures(true).toReversed())
  t.strictSame(kafkaNodes(on.image, [100]), [])
  t.equal(kafkaNodeRefusal(on.image, [100]), null)
})

test('a broker counts from its start as Kafka until its start as moldau', async t => {
  const on = cluster([1, 2, 3])
  restartAs(on, 3, KAFKA_FEATURES)
  t.match(kafkaNodeRefusal(on.image, []), /and node 3 runs Apache Kafka/)
  restartAs(on, 1, KAFKA_FEATURES)
  t.match(kafkaNodeRefusal(on.image, []), /and nodes 1, 3 run Apache Kafka/)
  restartAs(on, 3, controllerFeatures(true))
  t.strictSame(kafkaNodes(on.image, []), [1])
})

test('a controller counts only while it is a voter, and once', async t => {
  const on = cluster([1])
  on.image.controllers.set(100, { ...on.image.controllers.get(100)!, features: KAFKA_FEATURES })
  on.image.controllers.set(1, { ...on.image.controllers.get(100)!, controllerId: 1 })
  t.strictSame(kafkaNodes(on.image, [101]), [])
  t.strictSame(kafkaNodes(on.image, [100, 1]), [1, 100])
  restartAs(on, 1, KAFKA_FEATURES)
  t.strictSame(kafkaNodes(on.image, [1]), [1])
})

test("a registration is dropped only at Kafka's controllers, and only if it is the own, fenced, and of no use", async t => {
  const mayDrop = (
    replicas: number[],
    o: { isFenced?: boolean; isKafka?: boolean; later?: number; minIsr?: string }
  ) => {
    const { isFenced = true, isKafka = true, later = 0, minIsr = '1' } = o
    const on = withTopic([1, 2], replicas, { 'min.insync.replicas': minIsr })
    if (isKafka) on.image.controllers.set(100, { ...on.image.controllers.get(100)!, features: KAFKA_FEATURES })
    heartbeat(on, 1, { wantFence: isFenced })
    return mayDropRegistration(on.image, 1, on.image.brokers.get(1)!.brokerEpoch + later)
  }
  t.ok(mayDrop([1, 2], {}))
  t.notOk(mayDrop([1, 2], { isKafka: false }))
  t.notOk(mayDrop([2], { isFenced: false }), 'its process may be running')
  t.notOk(mayDrop([1, 2], { later: -1 }), 'another process has registered since')
  t.notOk(mayDrop([1, 2], { minIsr: '2' }), 'it is an eligible leader')
  t.notOk(mayDrop([1], {}), 'it has the only replica')
})

test('where controllers cannot register, a voter that is no broker may be Kafka', async t => {
  const { image } = cluster([1])
  image.features.set('metadata.version', 14)
  t.equal(kafkaNodeRefusal(image, [1, 100]), null)
  t.match(kafkaNodeRefusal(image, [1, 101]), /controller 101 may be Apache Kafka; run 'moldau features upgrade'/)
})
