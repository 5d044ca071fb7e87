// A broker that does not know the topic settings for schema validation ignores them, and would accept any record. So
// they can be turned on only when every registered broker has announced that it knows them.
import type { MetadataImage } from '../../metadata/image.ts'

/** Only a mark in a broker's registration. It never gets a level, and Kafka ignores unknown features. */
export const CHECKS_SCHEMAS = { name: 'moldau.checks.schemas', minSupportedVersion: 0, maxSupportedVersion: 1 }

export function schemaChecksRefusal(image: MetadataImage, changes: ReadonlyMap<string, string | null>): string | null {
  for (const [name, value] of changes) {
    if (!/\.schema\..*validation$/.test(name) || value?.trim().toLowerCase() !== 'true') continue
    for (const [id, { features }] of image.brokers) {
      if (!features.some(each => each.name === CHECKS_SCHEMAS.name))
        return `${name}: broker ${id} cannot validate schemas; upgrade it first, or unregister it if it is gone`
    }
  }
  return null
}
