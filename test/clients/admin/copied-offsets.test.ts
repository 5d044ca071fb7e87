// The offset at which a group continues in a staged topic, compared with a list of all copies.
import { test } from 'tap'
import { CopiedOffsets } from '../../../clients/operations/replace/copied-offsets.ts'
import { seededRandom } from '../../harness/random.ts'

test('no unread record is passed, and none is repeated if one partition is copied and all its offsets are kept', async t => {
  const wrongSeeds = new Set<number>()
  for (let seed = 1; seed <= 300; seed++) {
    const { below } = seededRandom(seed)
    const isThinned = below(2) === 0
    const next = Array.from({ length: 1 + below(3) }, () => 0)
    const bases = Array.from({ length: 1 + below(3) }, () => below(50))
    const offsets = new CopiedOffsets(bases, isThinned ? 10 : undefined)
    const copies = bases.map((): { source: number; offset: number }[] => [])
    for (let count = below(100); count > 0; count--) {
      const source = below(next.length)
      const target = below(bases.length)
      const offset = next[source]! + below(3)
      next[source] = offset + 1
      offsets.add(source, offset, target)
      copies[target]!.push({ source, offset })
    }
    const positions = next.map(end => (below(3) === 0 ? end : below(end + 1)))
    for (const [target, all] of copies.entries()) {
      const index = all.findIndex(each => each.offset >= positions[each.source]!)
      const exact = bases[target]! + (index < 0 ? all.length : index)
      const lowest = index < 0 || (next.length === 1 && !isThinned) ? exact : bases[target]!
      const found = offsets.firstUnread(target, source => positions[source]!)
      if (found > exact || found < lowest) wrongSeeds.add(seed)
    }
  }
  t.strictSame([...wrongSeeds], [])
})
