// moldau features: shows the features that a cluster has enabled, and upgrades them once all brokers run a new version.
import type { Command } from 'commander'
import { VERSION } from '../../../broker/version.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { updateFeatures } from '../../../protocol/messages/update-features.ts'
import { type Remote, ResponseError, throwIfError } from '../../operations/requests/remote.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printJson, printLine, printTable } from '../base/print.ts'

const TIMEOUT_MS = 60_000
const UPGRADE = 1
/** The first version of ApiVersions whose response contains features. */
const WITH_FEATURES = 3

interface Feature {
  readonly feature: string
  /** 0 if the feature is not enabled. */
  readonly level: number
  readonly newest: number
}

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('Show the level of each feature, and the newest level that the broker supports.')
    .action(list)
  withConnection(command.command('upgrade'))
    .description('Raise all features except kraft.version to the newest level. Older brokers can then no longer join.')
    .option('--dry-run', 'only check whether all brokers support the newest levels')
    .action(upgrade)
}

async function list(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const features = await withRemote(flags, featuresOf)
  if (flags.output === 'json') return printJson(features)
  printTable(
    ['FEATURE', 'LEVEL', 'NEWEST'],
    features.map(each => [each.feature, each.level, each.newest])
  )
}

async function featuresOf(remote: Remote): Promise<readonly Feature[]> {
  const request = { clientSoftwareName: 'moldau', clientSoftwareVersion: VERSION }
  const { supportedFeatures, finalizedFeatures } = await remote.any(apiVersions, request, { from: WITH_FEATURES })
  return supportedFeatures
    .map(({ name, maxVersion }) => ({
      feature: name,
      level: finalizedFeatures.find(each => each.name === name)?.maxVersionLevel ?? 0,
      newest: maxVersion
    }))
    .sort((a, b) => (a.feature < b.feature ? -1 : 1))
}

async function upgrade(flags: ConnectionFlags & { dryRun?: boolean }): Promise<void> {
  await withRemote(flags, async remote => {
    // kraft.version is left out, because raising it changes how an operator replaces a disk. Only 'moldau quorum'
    // raises kraft.version.
    const behind = (await featuresOf(remote)).filter(
      each => each.level < each.newest && each.feature !== 'kraft.version'
    )
    if (behind.length === 0) return printLine('All features have their newest level.')
    const featureUpdates = behind.map(({ feature, newest }) => {
      return { feature, maxVersionLevel: newest, upgradeType: UPGRADE }
    })
    const validateOnly = flags.dryRun === true
    const response = await remote.any(
      updateFeatures,
      { featureUpdates, timeoutMs: TIMEOUT_MS, validateOnly },
      { from: 1 }
    )
    const failed = response.results.find(each => each.errorCode !== ErrorCode.NONE)
    if (failed !== undefined) throw new ResponseError(failed.errorCode, failed.feature, failed.errorMessage)
    throwIfError(response.errorCode, 'upgrade', response.errorMessage, 'ALTER')
    const verb = validateOnly ? 'can be raised' : 'raised'
    for (const { feature, level, newest } of behind) printLine(`${feature}: ${verb} from ${level} to ${newest}`)
  })
}
