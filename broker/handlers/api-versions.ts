// ApiVersions, versions 0-5: returns the supported versions and the features of the cluster. If the version of the
// request itself is not supported, dispatch.ts sends the response in version 0 (KIP-511). Version 3 adds the client's
// software and the features. Version 4 also returns features whose lowest level is 0, which older clients cannot handle
// (KAFKA-17492). In version 5, the client can say which cluster and which broker it expects. If the address now belongs
// to a different broker, the client must start again from its bootstrap servers (KIP-1242).
import { ErrorCode } from '../../protocol/errors.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { produce } from '../../protocol/messages/produce.ts'
import type { Offers } from '../../protocol/offers.ts'
import type { Api, RequestOf } from '../../protocol/schema.ts'
import { FEATURES } from '../../replication/controller/features/features.ts'
import { KRAFT_VERSION } from '../../replication/quorum/voters.ts'
import { endEarlierWaits } from '../runtime/ended-waits.ts'
import { type Handler, handler } from './base/handler.ts'
import type { Services } from './base/services.ts'

/** Allowed names and versions of client software (ApiVersionsRequest.java). */
const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/
const SHOWS_ZERO_MINIMUM = 4

export function apiVersionsOf(handlers: () => readonly Pick<Handler, 'api' | 'forwards'>[]) {
  return handler({
    api: apiVersions,
    permissions: {},
    guard: null,
    handle: (request, { apiVersion, listener, signal, correlationId }, services) => {
      if (request.endsWaits) endEarlierWaits({ signal, correlationId })
      const isNamed = SOFTWARE.test(request.clientSoftwareName) && SOFTWARE.test(request.clientSoftwareVersion)
      if (apiVersion >= 3 && !isNamed) return { errorCode: ErrorCode.INVALID_REQUEST }
      const refusal = listener === 'broker' ? addresseeRefusal(request, services) : null
      if (refusal !== null) return { errorCode: refusal }
      const { metadata, controller } = services
      // A controller that has not loaded its metadata does not know the levels of the features.
      const isLoaded = listener === 'broker' || controller.metadataLog.isCaughtUp
      const features = new Map(isLoaded ? metadata.image.features : [])
      const { kraftVersion } = controller.metadataLog
      if (isLoaded && kraftVersion > 0) features.set(KRAFT_VERSION, kraftVersion)
      const offers = listener === 'broker' ? services.channel.controllerOffers : null
      return {
        errorCode: ErrorCode.NONE,
        apiKeys: handlers()
          .filter(({ api }) => api.listeners.includes(listener))
          .flatMap(({ api, forwards }) => within(rangeOf(api), forwards === 'no' ? null : offers)),
        supportedFeatures: FEATURES.filter(({ minVersion }) => minVersion > 0 || apiVersion >= SHOWS_ZERO_MINIMUM).map(
          ({ name, minVersion, maxVersion }) => ({ name, minVersion, maxVersion })
        ),
        finalizedFeaturesEpoch: isLoaded ? metadata.endOffset - 1 : -1,
        finalizedFeatures: [...features].map(([name, level]) => ({
          name,
          minVersionLevel: level,
          maxVersionLevel: level
        }))
      }
    }
  })
}

/** Returns an error if the client expects another broker or another cluster (KafkaApis.handleApiVersionsRequest).
 *  Controllers do not check this. */
function addresseeRefusal(
  { clusterId, nodeId }: RequestOf<typeof apiVersions>,
  here: Pick<Services, 'clusterId' | 'nodeId'>
): number | null {
  if (clusterId === null && nodeId === -1) return null
  if (clusterId === null || nodeId === -1) return ErrorCode.INVALID_REQUEST
  // A node of a new cluster does not have a cluster id yet.
  const isHere = (here.clusterId === '' || clusterId === here.clusterId) && nodeId === here.nodeId
  return isHere ? null : ErrorCode.REBOOTSTRAP_REQUIRED
}

/** A forwarded request keeps its version, so a client must choose one that the active controller has too. */
function within(own: ReturnType<typeof rangeOf>, offers: Offers | null): ReturnType<typeof rangeOf>[] {
  if (offers === null) return [own]
  const maxVersion = Math.min(own.maxVersion, offers.get(own.apiKey)?.maxVersion ?? -1)
  return maxVersion < own.minVersion ? [] : [{ ...own, maxVersion }]
}

/** The advertised range of Produce begins at version 0, although requests of versions 0-2 are refused. Otherwise, older
 *  versions of librdkafka would not compress records (KAFKA-18659). */
function rangeOf({ key, versions: [minVersion, maxVersion] }: Api) {
  return { apiKey: key, minVersion: key === produce.key ? 0 : minVersion, maxVersion }
}
