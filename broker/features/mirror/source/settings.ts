// Reads the settings of the source's topics and groups, and those that all its brokers share.
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { isFailure } from '../../../../protocol/failure.ts'
import { describeConfigs } from '../../../../protocol/messages/describe-configs.ts'
import type { Source } from './source.ts'

export interface SourceSetting {
  readonly name: string
  readonly value: string | null
  /** False if it is inherited from the brokers. */
  readonly isOwn: boolean
}

/** The settings, or an error code. */
export type Described = readonly SourceSetting[] | number

const AT_ONCE = 200
const UP_TO = 4
/** ConfigEntry.ConfigSource */
const OWN_SOURCES = { TOPIC: 1, BROKER: 3, GROUP: 8 }

export async function describeAt(
  source: Source,
  kind: keyof typeof OWN_SOURCES,
  names: readonly string[]
): Promise<Map<string, Described>> {
  const found = new Map<string, Described>()
  for (let at = 0; at < names.length; at += AT_ONCE) {
    const resources = names
      .slice(at, at + AT_ONCE)
      .map(resourceName => ({ resourceType: ResourceType[kind], resourceName, configurationKeys: null }))
    const response = await source.any(describeConfigs, UP_TO, { resources }).catch(unlessUnsupported)
    if (response === null) return new Map(names.map(name => [name, ErrorCode.UNSUPPORTED_VERSION]))
    for (const { resourceName, errorCode, configs } of response.results) {
      const settings = configs.map(({ name, value, configSource }) => ({
        name,
        value,
        isOwn: configSource === OWN_SOURCES[kind]
      }))
      found.set(resourceName, errorCode === ErrorCode.NONE ? settings : errorCode)
    }
  }
  return found
}

export function unlessUnsupported(error: unknown): null {
  if (!isFailure(error, 'ERR_UNSUPPORTED_VERSION')) throw error
  return null
}
