// Checks for what a growing cluster does not put right by itself: replicas for which no machine has room, and
// leaderships that have stayed on the first broker.
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import { ignoreFailure } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { listed } from '../../../protocol/listing.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { roomForCopies } from '../../../protocol/move-schedule.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, TopicPartition } from '../../../protocol/types.ts'
import { type Directory, directoriesOf } from '../partitions/directories.ts'
import { bytesText, plural } from '../quantities.ts'
import type { Requests } from '../requests/remote.ts'
import { keyOf } from '../requests/topics.ts'
import type { Finding } from './finding.ts'

interface Placed extends TopicPartition {
  readonly replicas: readonly BrokerId[]
  readonly isr: readonly BrokerId[]
  readonly leader: BrokerId
}

type Placement = Pick<ResponseOf<typeof describeCluster>, 'brokers' | 'followingTopics'>

interface Short extends Placed {
  /** The running brokers on machines without a replica. */
  readonly candidates: readonly BrokerId[]
}

/** Fewer partitions are uneven by chance, or because someone has placed them. */
const SHARED_PARTITIONS_MIN = 20
/** Twice the share of a broker in a cluster of three. */
const LEADER_SHARE_MAX = 2 / 3

/** Finds the partitions that the controller would give another replica if a broker had room for it. */
export async function checkRoom(
  remote: Requests,
  partitions: readonly Placed[],
  placement: Placement
): Promise<readonly Finding[]> {
  const short = shortPartitions(partitions, placement)
  const ids = new Set(short.flatMap(each => [each.leader, ...each.candidates]))
  const asked = await Promise.all(Array.from(ids, id => directoriesOf(remote, id).catch(ignoreFailure)))
  return roomFindings(
    short,
    asked.flatMap(each => each ?? [])
  )
}

function shortPartitions(partitions: readonly Placed[], { brokers, followingTopics }: Placement): Short[] {
  const factors = new Map(followingTopics.map(each => [each.name, each.factor]))
  const machines = new Map(brokers.map(each => [each.brokerId, each.machine ?? each.brokerId]))
  return partitions.flatMap(partition => {
    if (partition.leader < 0 || partition.replicas.length >= (factors.get(partition.topic) ?? 0)) return []
    const used = partition.replicas.map(id => machines.get(id))
    const candidates = [...machines.keys()].filter(id => !used.includes(machines.get(id)))
    return candidates.length === 0 ? [] : { ...partition, candidates }
  })
}

function roomFindings(short: readonly Short[], directories: readonly Directory[]): Finding[] {
  const sizes = groupedBy(
    directories.flatMap(each => each.replicas),
    keyOf
  )
  const bytesOf = (partition: Short): number => Math.max(0, ...(sizes.get(keyOf(partition)) ?? []).map(at => at.bytes))
  const rooms = roomsOf(directories)
  const usable = ({ candidates }: Short): BrokerId[] => candidates.filter(id => rooms.has(id))
  const waiting = short.filter(
    each => usable(each).length > 0 && usable(each).every(id => bytesOf(each) >= rooms.get(id)!)
  )
  if (waiting.length === 0) return []
  const brokers = [...new Set(waiting.flatMap(usable))].sort((a, b) => a - b)
  const topics = [...new Set(waiting.map(each => each.topic))]
  const where = `${brokers.length === 1 ? 'broker' : 'brokers'} ${listed(brokers.map(String))}`
  const bytes = waiting.reduce((sum, each) => sum + bytesOf(each), 0)
  const what = `further replicas of ${plural(waiting.length, 'partition')} with ${bytesText(bytes)}`
  return [
    {
      level: 'warning',
      text: `no room on ${where} for ${what}: ${listed(topics)}`,
      advice:
        'automatic copies leave a third of the space for new records; enlarge the disks, add a machine, or reduce the retention of these topics',
      about: { brokers, topics }
    }
  ]
}

/** Omits the brokers that take no replicas, and those that do not tell their space. */
function roomsOf(directories: readonly Directory[]): ReadonlyMap<BrokerId, number> {
  const usable = directories.filter(each => each.state === 'online' && each.spareBytes !== null)
  const spaceOf = ({ spareBytes, replicas }: Directory) => ({
    spareBytes: spareBytes ?? 0,
    storedBytes: replicas.reduce((sum, each) => sum + each.bytes, 0)
  })
  const byBroker = Map.groupBy(usable, each => each.broker)
  return new Map(Array.from(byBroker, ([id, own]) => [id, roomForCopies(own.map(spaceOf))]))
}

/** Judges the preferred leaders, because the actual ones return to them after a restart. */
export function leaderFindings(partitions: readonly Placed[]): readonly Finding[] {
  const shared = partitions.filter(each => each.isr.length >= DEFAULT_REPLICAS)
  if (shared.length < SHARED_PARTITIONS_MIN) return []
  return [...Map.groupBy(shared, each => each.replicas[0]!)]
    .filter(([, led]) => led.length > shared.length * LEADER_SHARE_MAX)
    .map(([id, led]) => ({
      level: 'warning',
      text: `broker ${id} is the preferred leader of ${led.length} of ${shared.length} replicated partitions, so it does most of the work`,
      advice: "run 'moldau cluster balance'",
      about: { brokers: [id] }
    }))
}
