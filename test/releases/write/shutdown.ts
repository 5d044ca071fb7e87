// Writes the archive for data/shutdown.test.ts.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Broker, brokerIn } from '../broker.ts'
import { EVENTS } from '../data/contents.ts'
import { range, send } from '../data/records.ts'
import { eventuallyMatches } from '../retries.ts'
import { SMALL } from '../settings.ts'
import { producePayments } from './payments.ts'
import { WITHOUT_CHECKPOINTS } from './power-failure.ts'
import type { Writer } from './workspace.ts'

interface ShutdownFile {
  readonly logs: [log: string, { tails: [file: string, from: number, size: number][] }][]
}

async function produceEvents(broker: Broker, from: number, end: number): Promise<void> {
  const producer = await broker.producer()
  for (const offset of range(from, end)) await send(producer, 'events', [offset], { bytes: EVENTS.bytes })
}

export const writeShutdown: Writer = async (t, workspace) => {
  const read = (name: string): string => readFileSync(join(workspace.directory, 'data', name), 'utf8')
  const settings = { ...SMALL, 'log.flush.offset.checkpoint.interval.ms': 200 }
  const first = await brokerIn(t, workspace.directory, { settings })
  await first.ok('topic create events payments -p 1 --set segment.bytes=1048576 --set segment.ms=36500d')
  await produceEvents(first, 0, EVENTS.checkpointed)
  await producePayments(first)
  await eventuallyMatches(t, async () => read('recovery-point-offset-checkpoint'), /^payments 0 7$/m)
  await first.stop()

  const second = await brokerIn(t, workspace.directory, { settings: WITHOUT_CHECKPOINTS })
  await second.ok('topic create fresh -p 1 --set segment.ms=36500d')
  await produceEvents(second, EVENTS.checkpointed, EVENTS.end)
  await producePayments(second, 7)
  await producePayments(second, 0, 'fresh')
  await second.ok(`topic trim events --before ${EVENTS.start}`)
  await second.ok('group seek billing --create --topic events --to 33')
  await second.stop()

  const { logs }: ShutdownFile = JSON.parse(read('moldau-clean-shutdown').split('\n')[0]!)
  const unsynced = logs.flatMap(([log, { tails }]) =>
    tails.filter(([, from, size]) => size > from).map(([file, from]) => [`${log}/${file}`, from])
  )
  workspace.save('facts.json', { unsynced: [...unsynced, ['fresh-0/partition.metadata', 0]] })
  workspace.pack('shutdown.tgz', 'data', 'facts.json')
}
