// The moves that are in progress, between brokers and between disks, with the bytes that they have copied.

import { ignoreFailure } from '../../../../protocol/failure.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { describeLogDirs } from '../../../../protocol/messages/describe-log-dirs.ts'
import type { BrokerId, TopicPartition } from '../../../../protocol/types.ts'
import { flattenNamed } from '../../../cluster/by-topic.ts'
import { nameOf } from '../../../operations/balance/layout.ts'
import { type Reassignment, reassignmentsOf } from '../../../operations/requests/reassignments.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import type { Moves } from '../../contract/cluster.ts'
import { OF_ONE_BROKER } from './one-broker.ts'

interface Replica extends TopicPartition {
  readonly broker: BrokerId
  readonly directory: string
  readonly bytes: number
  readonly isFuture: boolean
}

type Move = Moves['moves'][number]

export async function movesInProgress(remote: Remote, reachable: readonly BrokerId[]): Promise<Move[]> {
  const [reassignments, { topics }] = await Promise.all([reassignmentsOf(remote), remote.metadata(null)])
  const answers = await Promise.all(reachable.map(id => replicasOn(remote, id).catch(ignoreFailure)))
  const responding = reachable.filter((_, index) => answers[index] !== null)
  const replicas = answers.flatMap(each => each ?? [])
  const byName = groupedBy(
    replicas.filter(each => !each.isFuture),
    nameOf
  )
  const visible = new Set(topics.map(each => each.name))
  return [
    ...reassignments.map(each => betweenBrokers(each, byName.get(nameOf(each)) ?? [], responding)),
    ...replicas.filter(each => each.isFuture).map(each => betweenDisks(each, byName.get(nameOf(each)) ?? []))
  ].filter(each => visible.has(each.topic))
}

function betweenBrokers(move: Reassignment, replicas: readonly Replica[], responding: readonly BrokerId[]): Move {
  const { topic, partition, from, to } = move
  const added = to.filter(id => !from.includes(id))
  const sizesOn = (ids: readonly BrokerId[]): number[] =>
    replicas.filter(each => ids.includes(each.broker)).map(each => each.bytes)
  const size = sizesOn(from).length === 0 ? null : Math.max(...sizesOn(from))
  return {
    topic,
    partition,
    from: [...from],
    to: [...to],
    bytes: size === null ? null : size * added.length,
    copiedBytes: size === null ? null : sizesOn(added).reduce((sum, each) => sum + Math.min(each, size), 0),
    directory: null,
    waitsFor: to.filter(id => !responding.includes(id))
  }
}

function betweenDisks({ topic, partition, broker, directory, bytes }: Replica, replicas: readonly Replica[]): Move {
  const size = replicas.find(each => each.broker === broker)?.bytes ?? null
  return { topic, partition, from: [broker], to: [broker], bytes: size, copiedBytes: bytes, directory, waitsFor: [] }
}

async function replicasOn(remote: Remote, broker: BrokerId): Promise<readonly Replica[]> {
  const { results } = await remote.to(broker, describeLogDirs, { topics: null }, OF_ONE_BROKER)
  return results.flatMap(({ logDir: directory, topics }) =>
    flattenNamed(topics).map(({ topic, partition, partitionSize: bytes, isFutureKey: isFuture }) => {
      return { topic, partition, broker, directory, bytes, isFuture }
    })
  )
}
