// moldau schema config: shows or changes the compatibility level and the mode of a subject, a context or the registry.
import { type Command, Option } from 'commander'
import { MODES } from '../../../broker/features/schemas/registry/config.ts'
import { split } from '../../../broker/features/schemas/registry/subjects.ts'
import { COMPATIBILITY_LEVELS } from '../../../protocol/constants.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { type RegistryClient, type Scope, unlessMissing } from '../../operations/schemas/client.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import { note, printJson, printTable } from '../base/print.ts'
import { withRegistry } from '../base/registry-flags.ts'
import { type Flags, subcommand, subjectArgument, wordOption } from './flags.ts'

interface ConfigFlags extends Flags, ConfirmFlags {
  readonly compatibility?: string
  readonly policy?: string
  readonly normalize?: boolean
  readonly validate?: boolean
  readonly alias?: string
  readonly mode?: string
  readonly force?: boolean
  readonly unset?: 'config' | 'mode' | 'all'
}

export function defineConfig(parent: Command): void {
  subcommand(parent, 'config', 'Show or change the compatibility level and the mode.')
    .addArgument(subjectArgument('[SUBJECT]', 'or a context, as :.name: (default: the whole registry)'))
    .addOption(wordOption('--compatibility <LEVEL>', 'the compatibility level for new versions', COMPATIBILITY_LEVELS))
    .addOption(
      wordOption('--policy <POLICY>', 'LENIENT allows new optional properties in JSON Schema', ['STRICT', 'LENIENT'])
    )
    .option('--normalize', 'normalize every schema before storing it')
    .option('--no-normalize', 'store schemas without normalizing them')
    .option('--validate', 'reject new schemas with invalid names, defaults or keywords')
    .option('--no-validate', 'accept such invalid schemas, as older registries do')
    .option('--alias <SUBJECT>', 'make the subject an alias of this subject')
    .addOption(wordOption('--mode <MODE>', 'which changes are allowed', MODES))
    .option('--force', 'enter IMPORT mode even if versions exist, and keep soft-deleted versions')
    .addOption(new Option('--unset <WHAT>', 'return to the inherited values').choices(['config', 'mode', 'all']))
    .addOption(yesOption())
    .action((subject: string | undefined, flags: ConfigFlags) =>
      withRegistry(flags, async (client, name) => {
        await change(client, subject ?? null, flags, name)
        await show(client, subject ?? null, flags)
      })
    )
}

async function change(client: RegistryClient, scope: Scope, flags: ConfigFlags, name: string): Promise<void> {
  const { compatibility, policy, normalize, validate, alias, mode, force = false, unset } = flags
  if (alias !== undefined && scope === null) throw new MoldauError('ERR_USAGE', '--alias needs a subject')
  if (mode === 'IMPORT' && !force) {
    const lines = [
      `The mode IMPORT removes the soft-deleted versions of ${scope ?? 'the registry'} permanently; --force keeps them.`
    ]
    await confirm(flags, () => ({ lines, question: `Set it in ${name}?` }))
  }
  const config = {
    ...(compatibility && { compatibility }),
    compatibilityPolicy: policy,
    normalize,
    validateNewSchemas: validate,
    alias
  }
  // A read-only scope refuses changes of its config.
  const isClosing = mode?.startsWith('READONLY') === true
  if (unset === 'mode' || unset === 'all') await client.setMode(scope, null)
  if (mode !== undefined && !isClosing) await client.setMode(scope, mode, { force })
  if (unset === 'config' || unset === 'all') await client.unsetConfig(scope)
  if (Object.values(config).some(each => each !== undefined)) await client.setConfig(scope, config)
  if (mode !== undefined && isClosing) await client.setMode(scope, mode, { force })
}

async function show(client: RegistryClient, scope: Scope, { output }: Flags): Promise<void> {
  const own = await client.config(scope)
  const ownMode = await client.mode(scope)
  const values = { ...(await client.configInForce(scope)), ...own, mode: await client.modeInForce(scope) }
  const ownNames = [...Object.keys(own ?? {}), ...(ownMode === null ? [] : ['mode'])]
  const inherited = Object.keys(values).filter(each => !ownNames.includes(each))
  if (output === 'json') return printJson({ subject: scope, ...values, inherited })
  const rows = Object.entries(values).map(([name, value]) => {
    return [
      name,
      typeof value === 'string' ? value : JSON.stringify(value),
      inherited.includes(name) ? 'inherited' : ''
    ]
  })
  printTable(['SETTING', 'VALUE', ''], rows)
  if (scope !== null && split(scope).name !== '' && (await unlessMissing(client.versions(scope))) === null) {
    note(`the subject '${scope}' has no version`)
  }
}
