// UpdateFeatures, versions 0-2: changes the finalized levels of features (KIP-584). Version 1 can check a change
// without making it, and distinguishes safe from unsafe downgrades. Version 2 returns one result for all features.
import { ErrorCode } from '../../../protocol/errors.ts'
import { UPGRADE_WITH_DEAD_VOTERS, updateFeatures } from '../../../protocol/messages/update-features.ts'
import type { BrokerId, Uuid } from '../../../protocol/types.ts'
import { decideUpdateFeatures } from '../../../replication/controller/features/update-features.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { KRAFT_VERSION } from '../../../replication/quorum/voters.ts'
import { guardCluster, on } from '../base/check.ts'
import { handler } from '../base/handler.ts'

export const onUpdateFeatures = handler({
  api: updateFeatures,
  forwards: 'whole',
  permissions: { cluster: on('CLUSTER', 'ALTER') },
  guard: guardCluster,
  handle: async (request, _context, { controller }) => {
    const { metadata, metadataLog } = controller
    const kraft = request.featureUpdates.find(each => each.feature === KRAFT_VERSION && each.maxVersionLevel > 0)
    if (kraft) {
      // kraft.version is upgraded separately and before the other features, so validate the whole request first.
      const trial = { ...request, validateOnly: true }
      const checked = await controller.decide((image, rules) => decideUpdateFeatures(image, trial, metadataLog, rules))
      if (checked.errorCode !== ErrorCode.NONE) return checked
      const allowsPlaceholders = kraft.upgradeType === UPGRADE_WITH_DEAD_VOTERS
      const upgrade = { kind: 'upgrade', registered: onlyDirectories(metadata.image), allowsPlaceholders } as const
      const { voterRequests } = metadataLog
      const outcome = await (request.validateOnly ? voterRequests.validate(upgrade) : voterRequests.change(upgrade))
      if (outcome.errorCode !== ErrorCode.NONE) return outcome
    }
    return await controller.decideAndShow((image, rules) => decideUpdateFeatures(image, request, metadataLog, rules))
  }
})

/** The directory id of each broker that has registered exactly one directory. The kraft.version upgrade uses this id
 *  for a voter that is down. If that voter's metadata log is in another directory, the node is an observer after its
 *  restart. */
function onlyDirectories({ brokers }: MetadataImage): Map<BrokerId, Uuid> {
  const single = [...brokers.values()].filter(({ logDirs }) => logDirs.length === 1)
  return new Map(single.map(({ brokerId, logDirs }) => [brokerId, logDirs[0] as Uuid]))
}
