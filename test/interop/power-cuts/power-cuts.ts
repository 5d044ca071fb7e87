// The file system of a single broker loses power. No other replica can make up for a missing fsync.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { commitsOf, generationOf } from '../../../storage/journal/format.ts'
import { JOURNAL_FILES } from '../../../storage/journal/journal-directory.ts'
import { bytesIn } from '../../../storage/journal/live-entries.ts'
import { Disks, whyNoDisks } from '../frame/disks.ts'
import { expectNoWarning } from '../frame/health.ts'
import type { Node, Suite } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { Writer } from './writer.ts'

const ROUNDS = 4
const LIMIT_MS = 180_000
/** Five appends of the writer fill one of the two files. */
const JOURNAL_BYTES = 4 * 1024 * 1024
const FAST_DISK = new URL('fast-disk.ts', import.meta.url)

interface Stage {
  readonly node: Node
  readonly writer: Writer
  /** Gets records in every round. */
  readonly oldTopic: string
  /** From 0 to 1: how far the interrupted work should get. */
  readonly progress: number
  cutPower(): Promise<void>
}

async function write({ writer, oldTopic }: Stage): Promise<void> {
  for (const topic of [await writer.addTopic(), oldTopic]) {
    await writer.append(topic)
    await writer.transact(topic, 'abort')
    await writer.transact(topic, 'commit')
  }
}

async function writeAndLeaveOpen(stage: Stage): Promise<void> {
  await write(stage)
  await stage.writer.transact(stage.oldTopic, 'leave open')
}

async function durationOf(work: () => Promise<void>): Promise<number> {
  const beganMs = performance.now()
  await work()
  return performance.now() - beganMs
}

async function appendUntil(
  { node, writer, oldTopic }: Stage,
  what: string,
  holds: (journalFile: Buffer) => boolean
): Promise<void> {
  const files = JOURNAL_FILES.map(name => join(node.dataDirectory, name))
  for (let count = 0; !files.some(file => existsSync(file) && holds(readFileSync(file))); count++) {
    assert(count < 200, `the journal has no ${what}`)
    await writer.append(oldTopic)
  }
}

async function restartWithFastDisk(node: Node): Promise<void> {
  const { NODE_OPTIONS = '' } = process.env
  await node.stop()
  process.env.NODE_OPTIONS = `${NODE_OPTIONS} --import ${FAST_DISK}`
  await node.start().finally(() => Object.assign(process.env, { NODE_OPTIONS }))
}

/** On a fast disk, only a direct write leaves a gap. */
function hasDirectCommit(file: Buffer): boolean {
  return [...commitsOf(bytesIn(file))].some(commit => commit.gapBytes > 0)
}

const SCENES: Record<string, (stage: Stage) => Promise<void>> = {
  async 'while topics are created and first written'(stage) {
    const writeMs = await durationOf(() => write(stage))
    const writeUntilCut = async (): Promise<never> => {
      for (;;) await write(stage)
    }
    const writing = writeUntilCut()
    await Promise.race([writing, delay(stage.progress * writeMs)])
    await stage.cutPower()
    await Promise.allSettled([writing])
  },
  async 'after the first records of a topic'({ writer, cutPower }) {
    await writer.append(await writer.addTopic())
    await cutPower()
  },
  async 'after a switch of journal files and a direct write'(stage) {
    await restartWithFastDisk(stage.node)
    // The third generation overwrites the first.
    const generation = stage.progress < 0.5 ? 2 : 3
    const isReached = (file: Buffer) => (generationOf(file) ?? 0) >= generation && hasDirectCommit(file)
    await appendUntil(stage, `direct commit in generation ${generation}`, isReached)
    await stage.cutPower()
  },
  async 'during a graceful shutdown'(stage) {
    await write(stage)
    const stopMs = await durationOf(() => stage.node.stop())
    await stage.node.start()
    await writeAndLeaveOpen(stage)
    await Promise.all([stage.node.stop(), delay(stage.progress * stopMs).then(stage.cutPower)])
  },
  async 'after a graceful shutdown'(stage) {
    await writeAndLeaveOpen(stage)
    await stage.node.stop()
    await stage.cutPower()
  },
  async 'after the start that follows a graceful shutdown'(stage) {
    await writeAndLeaveOpen(stage)
    await stage.node.stop()
    await stage.node.start()
    if (stage.progress >= 0.5) await stage.writer.append(stage.oldTopic)
    await stage.cutPower()
  }
}

async function play(scene: (stage: Stage) => Promise<void>, folder: string, disks: Disks): Promise<void> {
  const disk = join(folder, 'data')
  await disks.create(disk)
  const broker = await startBroker({ kind: 'moldau' }, folder, { 'moldau.log.journal.bytes': String(JOURNAL_BYTES) })
  try {
    const node = broker.nodes[0]!
    const cutPower = () => disks.cutPower(disk, () => node.kill())
    const writer = new Writer(broker.bootstrap)
    await writer.open()
    const oldTopic = await writer.addTopic()
    for (let round = 0; round < ROUNDS; round++) {
      await scene({ node, writer, oldTopic, progress: round / ROUNDS, cutPower })
      await node.start()
      await writer.verify()
    }
    await expectNoWarning(broker)
  } finally {
    await broker.kill()
  }
}

export const powerCuts: Suite = {
  name: 'power-cuts',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return checks.notApplicable('all', 'Kafka acknowledges records before their fsync')
    const obstacle = whyNoDisks()
    if (obstacle !== null) return checks.skip('all', obstacle)
    for (const hasJournal of [true, false]) {
      const disks = new Disks({ hasJournal })
      for (const [index, [name, scene]] of Object.entries(SCENES).entries()) {
        const folder = join(scratch, `${index}-${hasJournal}`)
        const title = `${name}, ${hasJournal ? 'with' : 'without'} the journal of ext4`
        await checks.check(title, () => play(scene, folder, disks), { limitMs: LIMIT_MS })
        disks.close()
      }
    }
  }
}
