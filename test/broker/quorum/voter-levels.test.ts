// Before a new cluster starts, a node asks the other voters which versions they support. The cluster uses the highest
// metadata.version that all of them support.
import { test } from 'tap'
import { VoterLevels } from '../../../broker/quorum/peers.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { METADATA_VERSION } from '../../../replication/controller/features/features.ts'

/** A connection to a voter that supports metadata versions up to `maxVersion`. If `maxVersion` is null, the voter does
 *  not respond. */
function linkTo(maxVersion: number | null) {
  let asked = 0
  const send = async () => {
    asked++
    if (maxVersion === null) throw new MoldauError('ERR_TIMEOUT', 'no answer')
    return { supportedFeatures: [{ name: 'metadata.version', minVersion: 7, maxVersion }] }
  }
  return { send: send as never, count: () => asked }
}

test('the common metadata version is the highest one that this node and all other voters support', async t => {
  const levels = new VoterLevels()
  t.equal(levels.common, METADATA_VERSION)
  await levels.ask(2, linkTo(METADATA_VERSION + 1))
  t.equal(levels.common, METADATA_VERSION)
  await levels.ask(3, linkTo(30))
  t.equal(levels.common, 30)
})

test('a voter is asked for its supported versions repeatedly, but only until its first response', async t => {
  const levels = new VoterLevels()
  const silent = linkTo(null)
  await levels.ask(2, silent)
  await levels.ask(2, silent)
  t.equal(silent.count(), 2)
  const old = linkTo(30)
  await levels.ask(2, old)
  await levels.ask(2, old)
  t.equal(old.count(), 1)
  t.equal(levels.common, 30)
})
