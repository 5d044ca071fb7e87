// What the listeners of the committed metadata are told, and that a damaged batch never becomes metadata.
import { test } from 'tap'
import { metadataBatch, metadataBatches } from '../../replication/metadata/batches.ts'
import { MetadataDelta } from '../../replication/metadata/delta.ts'
import { MetadataImage } from '../../replication/metadata/image.ts'
import { MetadataCache } from '../../replication/metadata/metadata-cache.ts'
import { recordAt } from '../../replication/metadata/records.ts'

const FEATURE = recordAt(30, 'FeatureLevelRecord', { name: 'group.version', featureLevel: 1 })

/** An empty cache, and for each notification whether the features have changed. */
function listenedCache() {
  const cache = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  const featuresChanged: boolean[] = []
  cache.onChange((_, delta) => featuresChanged.push(delta.featuresChanged))
  cache.commit([], 0)
  return { cache, featuresChanged }
}

test('listeners are told of a committed feature level', async t => {
  const { cache, featuresChanged } = listenedCache()
  cache.commit([FEATURE], 1)
  t.strictSame(featuresChanged, [false, true])
})

test('listeners are told how a snapshot differs from the image that it replaces', async t => {
  const { cache, featuresChanged } = listenedCache()
  for (const endOffset of [5, 9]) {
    const image = new MetadataImage()
    image.apply(FEATURE)
    cache.replace(image, endOffset)
  }
  t.strictSame(featuresChanged, [false, true, false])
})

test('a batch with a wrong checksum is refused, even if its records can be decoded', async t => {
  const bytes = metadataBatch([FEATURE], 1, 0)
  bytes.write('G', bytes.indexOf('group.version'))
  t.throws(() => [...metadataBatches(bytes)], { code: 'ERR_CORRUPT_BATCH' })
})

test('listeners are told of a created and of a removed delegation token', async t => {
  const { cache } = listenedCache()
  const changed: boolean[] = []
  cache.onChange((_, delta) => changed.push(delta.delegationTokensChanged))
  cache.commit([recordAt(30, 'DelegationTokenRecord', { tokenId: 'token' })], 1)
  cache.commit([recordAt(30, 'RemoveDelegationTokenRecord', { tokenId: 'token' })], 2)
  cache.commit([FEATURE], 3)
  t.strictSame(changed, [true, true, false])
})
