// Finds the partitions that refuse writes as soon as one of their brokers stops, for doctor and for the plans of moves.
import { listed } from '../../protocol/listing.ts'
import { ConfigSource } from '../../protocol/messages/describe-configs.ts'
import { plural } from './quantities.ts'
import type { Requests } from './requests/remote.ts'
import { layeredSettings } from './topic-settings.ts'

/** min.insync.replicas by topic. A default follows the number of replicas, and always tolerates a failure. */
export type Minimums = ReadonlyMap<string, { readonly value: number; readonly isDefault: boolean }>

/** Omits the topics whose settings the user may not read. */
export async function minimumsOf(remote: Requests, topics: readonly { readonly name: string }[]): Promise<Minimums> {
  const names = topics.map(each => each.name)
  const settings = await layeredSettings(remote, names, ['min.insync.replicas'])
  return new Map(
    Array.from(settings, ([topic, [setting]]) => [
      topic,
      { value: Number(setting?.value ?? 1), isDefault: setting?.configSource === ConfigSource.DEFAULT }
    ])
  )
}

/** Leaves out partitions with a single replica, which no setting can help. */
export function intolerance(
  partitions: readonly { readonly topic: string; readonly replicas: readonly number[] }[],
  minimums: Minimums,
  brokers: number
): { readonly text: string; readonly advice: string; readonly about: { readonly topics: readonly string[] } } | null {
  const needed = (topic: string): number => {
    const minimum = minimums.get(topic)
    return minimum === undefined || minimum.isDefault ? 1 : minimum.value
  }
  const affected = partitions.filter(({ topic, replicas }) => replicas.length > 1 && replicas.length <= needed(topic))
  if (affected.length === 0) return null
  const topics = [...new Set(affected.map(each => each.topic))]
  const factor = topics.reduce((most, each) => Math.max(most, needed(each)), 0) + 1
  const what = `${plural(affected.length, 'partition')} with no more replicas than min.insync.replicas`
  const first = factor > brokers ? `lower min.insync.replicas, or provide ${factor} brokers and ` : ''
  return {
    text: `${what}, so one stopped broker makes writes with acks=all fail: ${listed(topics)}`,
    advice: `${first}run 'moldau cluster balance --replication-factor ${factor}'`,
    about: { topics }
  }
}
