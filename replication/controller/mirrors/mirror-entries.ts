// What the steps of mirrors share: their outcome, and the records that follow settings.
import type { MetadataImage } from '../../metadata/image.ts'
import type { MirroredTopic } from '../../metadata/mirror-state.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { ConfigOperation, decideIncrementalAlterConfigs } from '../configs/configs.ts'
import type { Decision, Outcome, Rules } from '../decision.ts'

/** The response has a line for each refusal. */
export type Taken = Decision<string[]>

export const accept = (records: readonly MetadataRecord[]): Taken => ({ records, response: [] })
export const refuse = (reason: string): Taken => ({ records: [], response: [reason] })

type Settings = MirroredTopic['settings']

/** Applies what has changed at the source between `before` and `after`, except to the keys for which `stays` holds. */
export function followSettings(
  image: MetadataImage,
  resource: { readonly resourceType: number; readonly resourceName: string },
  { before, after, stays }: { readonly before: Settings; readonly after: Settings; stays(key: string): boolean },
  rules: Rules
): Decision<Outcome> {
  const configs = Object.keys({ ...before, ...after })
    .filter(key => before[key] !== after[key] && !stays(key))
    .map(key => ({
      name: key,
      value: after[key] ?? null,
      configOperation: key in after ? ConfigOperation.SET : ConfigOperation.DELETE
    }))
  const { records, response } = decideIncrementalAlterConfigs(image, [{ ...resource, configs }], false, rules)
  return { records, response: response[0]! }
}
