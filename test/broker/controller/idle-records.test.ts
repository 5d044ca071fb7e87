// Apache Kafka's nodes depend on the no-op records of an idle controller. A cluster without them writes none.
import { test } from 'tap'
import { writeIdleRecords } from '../../../broker/controller/idle-records.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { KAFKA_FEATURES } from '../../replication/controller/cluster.ts'
import { connection, Node, registrationOf, turns } from './fixture.ts'

for (const intervalMs of [200, 0]) {
  test(`with metadata.max.idle.interval.ms=${intervalMs}, only a node of Kafka causes no-op records`, async t => {
    const node = new Node({ set: [`metadata.max.idle.interval.ms=${intervalMs}`] })
    const life = await node.start()
    const { controller } = life
    writeIdleRecords(controller, { config: node.config, clock: node.clock, logger: createLogger({ level: 'silent' }) })
    const recordsIn600Ms = async (): Promise<number> => {
      const before = controller.metadata.endOffset
      for (let step = 0; step < 3; step++) {
        node.clock.advance(200)
        await turns(50)
      }
      return controller.metadata.endOffset - before
    }
    t.equal(await recordsIn600Ms(), 0)
    await controller.registerBroker({ ...registrationOf(life, 2), features: KAFKA_FEATURES }, connection())
    t.equal(await recordsIn600Ms(), intervalMs === 0 ? 0 : 3)
    await controller.unregisterBroker(2)
    t.equal(await recordsIn600Ms(), 0)
  })
}
