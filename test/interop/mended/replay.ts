// Compares `kafka.replay()` with its model, on Apache Kafka.
import { join } from 'node:path'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { checkAgainstModel, MODEL_SETTINGS } from '../../clients/kafkajs/replay/model.ts'
import type { Suite } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'

const LIMIT_MS = 300_000

export const replayOnKafka: Suite = {
  name: 'replay-on-kafka',
  settings: {},
  async run({ tools, scratch, tag }, checks) {
    if (tools === undefined) return checks.skip('kafka', noTools)
    const broker = await startBroker(
      { kind: 'kafka', program: tools.program },
      join(scratch, 'kafka'),
      MODEL_SETTINGS,
      1
    )
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING, connectionTimeout: LIMIT_MS })
    const admin = kafka.admin()
    try {
      const compare = () => checkAgainstModel({ kafka, admin, tag }, 4, 10)
      await checks.check('replays of logs with transactions and compaction equal the model', compare, {
        limitMs: LIMIT_MS
      })
    } finally {
      await admin.disconnect()
      await broker.stop()
    }
  }
}
