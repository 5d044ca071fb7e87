// The verdicts of a single voter about the metadata of other nodes.
import { test } from 'tap'
import { compareHistories, UNKNOWN_CHECKSUM } from '../../../replication/quorum/history.ts'

const OWN = { nodeId: 1, logEndOffset: 100, checksum: 7, hasGrown: false, recoveryOffset: 0 }
const OBSERVER = { endOffset: 80, checksum: 7, voters: [], controllers: [1, 2, 3] }
const GROWN = { hasGrown: true }
const THREE = { voters: [1, 2, 3] }

const CASES = [
  ['an observer that is behind', {}, {}, 'complete'],
  ['an observer that is up to date', {}, { endOffset: 100, voters: [1] }, 'complete'],
  ['an observer behind the log start', { checksum: UNKNOWN_CHECKSUM }, {}, 'complete'],
  ['an observer with only a snapshot', {}, { checksum: UNKNOWN_CHECKSUM }, 'complete'],
  ['an observer that is ahead', {}, { endOffset: 101 }, 'outdated'],
  ['an observer with another batch', {}, { checksum: 8, voters: [1] }, 'outdated'],
  ['a voter, for a copy from before the growth', { checksum: UNKNOWN_CHECKSUM }, THREE, 'superseded'],
  ['the successor, for a copy from before the replacement', {}, { voters: [2] }, 'superseded'],
  ['a removed voter', GROWN, THREE, 'complete'],
  ['a voter, for a copy from between two growths', GROWN, { ...THREE, checksum: 8 }, 'superseded'],
  ['the restored predecessor', GROWN, { voters: [2], checksum: 8 }, 'rival'],
  ['a cluster that was formatted with the same id', {}, { ...THREE, controllers: [2, 3] }, 'rival'],
  ['a voter from before a recovery', { recoveryOffset: 90 }, THREE, 'complete'],
  ['a voter from after a recovery, for a copy', { recoveryOffset: 50 }, THREE, 'superseded']
] as const

test('what the only voter concludes from the committed metadata of', async t => {
  for (const [name, own, other, verdict] of CASES) {
    const { voters, controllers, ...rest } = { ...OBSERVER, ...other }
    const committed = { ...rest, voters: [...voters], controllers: [...controllers] }
    t.equal(compareHistories({ ...OWN, ...own }, committed), verdict, name)
  }
})
