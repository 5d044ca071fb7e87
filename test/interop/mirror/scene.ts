// The two clusters of the suite, and what all its checks do with them.
import assert from 'node:assert/strict'
import type { Admin } from 'kafkajs'
import { type Outcome, run } from '../../../scripts/kafka/process.ts'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { CLI } from '../../harness/processes.ts'
import type { Target } from '../frame/suite.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import type { Load } from './load.ts'
import { LIMIT_MS, offsetsOf } from './logs.ts'
import type { Source } from './source.ts'

export interface Scene {
  readonly source: Source
  readonly target: Target
  readonly tools: Tools
  readonly load: Load
  /** The name of the mirror under load. The names of its topics and groups begin with `prefix`. */
  readonly name: string
  readonly prefix: string
  /** The flags with which a mirror reaches the source. */
  readonly from: readonly string[]
}

/** Runs `moldau mirror` at the target. */
export function tryMirrorCommand({ target }: Scene, ...words: string[]): Promise<Outcome> {
  return run(process.execPath, [CLI, 'mirror', ...words, '-b', target.bootstrap], { limitMs: LIMIT_MS })
}

/** Throws if the command fails. Returns all that it prints. */
export async function mirrorCommand(scene: Scene, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await tryMirrorCommand(scene, ...words)
  assert.equal(code, 0, `moldau mirror ${words.join(' ')}: status ${code}\n${stdout}${stderr}`)
  return stdout + stderr
}

/** Each use has new connections, so that none is to a killed broker. */
export async function withAdmin<T>(
  { bootstrap }: { bootstrap: string },
  use: (admin: Admin) => Promise<T>
): Promise<T> {
  const admin = patientKafka(bootstrap).admin()
  await admin.connect()
  return await use(admin).finally(() => admin.disconnect())
}

/** Waits until the target has all that the source has at the time of the call. */
export async function untilCopied({ source, target, load }: Scene, topics: readonly string[]): Promise<void> {
  const copy = async (topic: string): Promise<void> => {
    const ends = await offsetsOf(source.bootstrap, topic, 'end')
    await load.until(`the offsets ${ends} of ${topic} at the target`, async () => {
      const copied = await offsetsOf(target.bootstrap, topic, 'end')
      return ends.every((end, partition) => (copied[partition] ?? -1) >= end)
    })
  }
  await Promise.all(topics.map(copy))
}

/** The committed offset of each partition, or -1. */
export async function committedOffsets(
  cluster: { bootstrap: string },
  groupId: string,
  topic: string
): Promise<number[]> {
  const [found] = await withAdmin(cluster, admin => admin.fetchOffsets({ groupId, topics: [topic] }))
  return (found?.partitions ?? []).sort((a, b) => a.partition - b.partition).map(each => Number(each.offset))
}
