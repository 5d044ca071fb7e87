// Chooses the version of a request from those that the receiver has named in its response to ApiVersions.
import type { Api } from './schema.ts'

interface Offer {
  readonly minVersion: number
  readonly maxVersion: number
}

/** The versions that a node supports, by API key. */
export type Offers = ReadonlyMap<number, Offer>

export function offersOf(apiKeys: readonly (Offer & { readonly apiKey: number })[]): Offers {
  return new Map(apiKeys.map(each => [each.apiKey, each]))
}

/** The newest version from `lowest` to `highest` that the node supports, or null. */
export function commonVersion(api: Api, lowest: number, highest: number, offers: Offers): number | null {
  const offer = offers.get(api.key)
  if (offer === undefined) return null
  const version = Math.min(highest, offer.maxVersion)
  return version >= Math.max(lowest, offer.minVersion) ? version : null
}
