// Consumers of kafkajs, Java and librdkafka that read the keys of partition 0 from offset 0, with read_committed. None of
// them survives OFFSET_OUT_OF_RANGE unnoticed: kafkajs would jump to the end, and the others would exit.
import type { ChildProcess } from 'node:child_process'
import { end, launch, onLines, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import { kafkaOf } from '../frame/kafkajs-client.ts'
import type { Checks, Target } from '../frame/suite.ts'
import { noTools } from '../java/tools.ts'

export interface Reader {
  readonly name: string
  readonly keys: string[]
  /** Why it has ended or has begun again. */
  readonly failures: string[]
  stop(): Promise<void>
}

export async function startReaders(target: Target, topic: string, checks: Checks): Promise<Reader[]> {
  const { bootstrap, tools } = target
  const readers: Reader[] = []
  if (tools === undefined) checks.skip('Java', noTools)
  else {
    const range = `--bootstrap-server ${bootstrap} --topic ${topic} --partition 0 --offset 0`
    const format = '--property print.key=true --property print.value=false'
    const rules = '--isolation-level read_committed --consumer-property auto.offset.reset=none'
    readers.push(readerOf('Java', tools.launch('kafka-console-consumer', `${range} ${format} ${rules}`.split(' '))))
  }
  if (which('kcat') === undefined) checks.skip('librdkafka', missingTool('kcat'))
  else {
    const rules = '-X auto.offset.reset=error -X reconnect.backoff.max.ms=500 -X client.rack=RACK3'
    const args = `-b ${bootstrap} -C -t ${topic} -p 0 -o 0 -u -E -f %k\\n ${rules}`
    readers.push(readerOf('librdkafka', launch('kcat', args.split(' '))))
  }
  return [...readers, await kafkajsReader(target, topic)]
}

function readerOf(name: string, child: ChildProcess): Reader {
  const reader: Reader = { name, keys: [], failures: [], stop: async () => end(child) }
  let errors = ''
  onLines(child, line => /^(key|aborted)-/.test(line) && reader.keys.push(line))
  child.stderr?.on('data', text => (errors += text))
  child.once('close', code => reader.failures.push(`status ${code}: ${errors.slice(-2000)}`))
  return reader
}

/** kafkajs begins again at its committed offset when it has lost a broker, so records may come twice. */
async function kafkajsReader(target: Target, topic: string): Promise<Reader> {
  const kafka = kafkaOf(target)
  const groupId = `${topic}-kafkajs`
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 200, retry: { maxRetryTime: 500, retries: 60 } })
  const reader: Reader = { name: 'kafkajs', keys: [], failures: [], stop: () => consumer.disconnect() }
  consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
    if (!restart || /disk error/i.test(error.message)) reader.failures.push(error.message)
  })
  const admin = kafka.admin()
  await admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '0' }] })
  await admin.disconnect()
  await consumer.subscribe({ topic, fromBeginning: false })
  let next = 0
  await consumer.run({
    eachMessage: async ({ message }) => {
      if (Number(message.offset) >= next) reader.keys.push(String(message.key))
      next = Math.max(next, Number(message.offset) + 1)
    }
  })
  return reader
}
