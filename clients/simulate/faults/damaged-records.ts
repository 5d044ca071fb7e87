// Flips bits for good in old records of one node, whose broker keeps running. Only a repair puts them right.
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import { BATCH_HEADER_BYTES, CHECKED_FROM } from '../../../protocol/records/batch.ts'
import type { Ledger } from '../checkers/replicas/ledger.ts'
import type { Place } from '../checkers/replicas/mirror.ts'
import type { SimNode } from '../world/node.ts'
import type { Dice } from '../world/random.ts'

/** So many that a reader meets one before the scrub does. */
const BATCHES_MAX = 40
/** Recovery begins a little before the recovery point, and finds damage there by other means. */
const NEWEST_BATCHES = 2

/** Returns false if the node has no old records, or has flipped bits already. */
export function damageRecords(node: SimNode, ledgers: Iterable<Ledger>, dice: Dice): boolean {
  const { services, disk, id } = node
  if (services === null || disk.damagedFiles.length > 0) return false
  const logs = new Map([...services.catalog.all()].map(log => [log.name, log]))
  const places = [...ledgers].flatMap(({ name, topic, mirrors, end }) => {
    const log = logs.get(name)
    if (log === undefined || topic === METADATA_TOPIC) return []
    const old = mirrors.get(id)?.placesWithin(log.localStartOffset, Math.min(end, log.recoveryPoint)) ?? []
    return old.slice(0, -NEWEST_BATCHES)
  })
  const chosen = new Set(
    Array.from({ length: Math.min(places.length, 1 + dice.below(BATCHES_MAX)) }, () => dice.pick(places))
  )
  const done = new Set<Place>()
  let isDamaged = false
  for (const place of chosen) {
    const { path, position, endPosition } = place
    // The checksum covers none of the first bytes. Only a neighbour can tell that they are wrong, so it keeps its own.
    const index = places.indexOf(place)
    const from = [index - 1, index + 1].some(each => done.has(places[each] as Place)) ? CHECKED_FROM : 0
    done.add(place)
    const upto = dice.pick([CHECKED_FROM + 1, BATCH_HEADER_BYTES, endPosition - position])
    if (disk.damageForGood(path, position + from + dice.below(upto - from))) isDamaged = true
  }
  return isDamaged
}
