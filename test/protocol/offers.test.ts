// The choice of a version from those that a node offers.
import { test } from 'tap'
import { fetch } from '../../protocol/messages/fetch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { commonVersion, offersOf } from '../../protocol/offers.ts'

test('the newest version in both ranges is chosen, and none if they do not overlap', async t => {
  const offers = offersOf([{ apiKey: fetch.key, minVersion: 6, maxVersion: 10 }])
  const chosen = (lowest: number, highest: number) => commonVersion(fetch, lowest, highest, offers)
  t.strictSame([chosen(4, 12), chosen(4, 8), chosen(4, 6), chosen(10, 12)], [10, 8, 6, 10])
  t.strictSame([chosen(4, 5), chosen(11, 12), commonVersion(produce, 0, 12, offers)], [null, null, null])
})
