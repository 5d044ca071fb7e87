// moldau config get, set and delete: settings of topics, brokers and groups of a running cluster.

import { type Command, InvalidArgumentError } from 'commander'
import { settingOf } from '../../broker/config/settings/table.ts'
import { underlyingKey } from '../../broker/config/sources/sources.ts'
import { MoldauError } from '../../protocol/failure.ts'
import { type Resource, settingsOf, titleOf } from '../operations/requests/configs.ts'
import { hintFor } from '../operations/requests/topics.ts'
import { checkResource } from '../operations/settings.ts'
import { type ConfirmFlags, yesOption } from './base/confirm.ts'
import {
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from './base/connection-flags.ts'
import { printJson, printLine, printTable } from './base/print.ts'
import { changeSettings } from './base/settings-change.ts'
import { collectSettings, settingText, type TypedSetting } from './base/settings-text.ts'

const OF = 'topic:NAME, broker:ID, broker (the defaults of all brokers), or group:NAME'

export function define(command: Command): void {
  withOutput(withConnection(command.command('get')))
    .description('Show settings of a running cluster and where they come from.')
    .argument('<OF>', OF, resource)
    .argument('[SETTING]', 'only this setting')
    .option('--all', 'also show the settings that have their default value')
    .action(get)
  withConnection(command.command('set'))
    .description('Change settings while the cluster runs.')
    .argument('<OF>', OF, resource)
    .argument('<name=value...>', 'for example retention.ms=7d', collectSettings)
    .addOption(yesOption())
    .action(set)
  withConnection(command.command('delete'))
    .description('Reset settings to their defaults.')
    .argument('<OF>', OF, resource)
    .argument('<SETTING...>')
    .addOption(yesOption())
    .action(remove)
}

function resource(text: string): Resource {
  const [, type = '', name = ''] = /^(topic|broker|group)(?::(.+))?$/.exec(text) ?? []
  if (type === '' || (type !== 'broker' && name === '') || (type === 'broker' && !/^\d*$/.test(name))) {
    throw new InvalidArgumentError(`It must be ${OF}.`)
  }
  return { type: type as Resource['type'], name }
}

async function get(of: Resource, name: string | undefined, flags: ConnectionFlags & OutputFlags & { all?: boolean }) {
  const all = await withRemote(flags, async remote => {
    await checkResource(remote, of)
    return (await settingsOf(remote, [of]))[0] ?? []
  })
  const found = all.filter(each => (name === undefined ? flags.all || each.isSetHere : each.name === name))
  if (name !== undefined && found.length === 0) {
    const hint = hintFor(
      name,
      all.map(each => each.name)
    )
    throw new MoldauError('ERR_UNKNOWN_NAME', `${titleOf(of)} has no setting '${name}'${hint}`)
  }
  if (flags.output === 'json')
    return printJson(found.map(({ name: key, value, source }) => ({ name: key, value, source })))
  if (found.length === 0) return printLine(`All settings of ${titleOf(of)} have their defaults; --all shows them.`)
  printTable(
    ['SETTING', 'VALUE', 'SET FOR'],
    found.map(each => [each.name, each.value, each.source])
  )
}

async function set(of: Resource, settings: readonly TypedSetting[], flags: ConnectionFlags): Promise<void> {
  await change(of, settings, [], flags)
}

async function remove(of: Resource, names: readonly string[], flags: ConnectionFlags): Promise<void> {
  await change(of, [], names, flags)
}

async function change(
  of: Resource,
  settings: readonly TypedSetting[],
  unset: readonly string[],
  flags: ConnectionFlags & ConfirmFlags
): Promise<void> {
  await withRemote(flags, async remote => {
    await checkResource(remote, of)
    await changeSettings(remote, of, { set: settings, unset }, flags)
  })
  const changes = [
    ...settings.map(({ name, value }) => (isSecret(name) ? `${name} has a new value` : settingText({ name, value }))),
    ...unset.map(name => `${name} has its default`)
  ]
  printLine(`changed ${titleOf(of)}: ${changes.join(', ')}`)
}

function isSecret(name: string): boolean {
  return settingOf('broker', underlyingKey(name) ?? name)?.type === 'password'
}
