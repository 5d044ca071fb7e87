// Compares `kafka.replay()` with its model on Apache Kafka, and reads back the bursts of an idempotent producer there.
import { connect } from 'node:net'
import { join } from 'node:path'
import type { KafkaConfig } from 'kafkajs'
import { pause } from '../../../clients/cluster/pause.ts'
import { Kafka, logLevel } from '../../../clients/kafkajs/index.ts'
import { checkPipelining, type Surroundings } from '../../clients/kafkajs/pipelining.ts'
import { checkAgainstModel, MODEL_SETTINGS } from '../../clients/kafkajs/replay/model.ts'
import type { Suite } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { noTools } from '../java/tools.ts'

const LIMIT_MS = 300_000
const PIPELINING_ROUNDS = 40
const ROUNDS_AT_ONCE = 4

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
    const kafkaWith = (config: Partial<KafkaConfig> = {}) =>
      new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING, connectionTimeout: LIMIT_MS, ...config })
    const kafka = kafkaWith()
    const admin = kafka.admin()
    try {
      const compare = () => checkAgainstModel({ kafka, admin, tag }, 4, 10)
      await checks.check('replays of logs with transactions and compaction equal the model', compare, {
        limitMs: LIMIT_MS
      })
      const surroundings: Surroundings = {
        admin,
        kafka: kafkaWith,
        socketFactory: ({ host, port, onConnect }) => connect({ host, port, noDelay: true }, onConnect),
        pause,
        nowMs: () => performance.now()
      }
      const sendBursts = async (first: number): Promise<void> => {
        for (let seed = first; seed < PIPELINING_ROUNDS; seed += ROUNDS_AT_ONCE)
          await checkPipelining(surroundings, `${tag}-burst-${seed}`, seed)
      }
      await checks.check(
        'pipelined batches are stored once and in order, whichever requests fail',
        async () => void (await Promise.all(Array.from({ length: ROUNDS_AT_ONCE }, (_, first) => sendBursts(first)))),
        { limitMs: LIMIT_MS }
      )
    } finally {
      await admin.disconnect()
      await broker.stop()
    }
  }
}
