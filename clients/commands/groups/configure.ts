// moldau group configure: settings of one group, with short options for the settings of a queue.
import { type Command, InvalidArgumentError, Option } from 'commander'
import { DEAD_LETTER_TOPIC } from '../../operations/dead-letters.ts'
import { configureGroup } from '../../operations/group-changes.ts'
import { ORDER } from '../../operations/queue-settings.ts'
import { type ConnectionFlags, withConnection, withRemote } from '../base/connection-flags.ts'
import { printLine } from '../base/print.ts'
import { collectSettings, type TypedSetting } from '../base/settings-text.ts'

const SETTING_OF_FLAG = {
  deliveries: 'share.delivery.count.limit',
  retryPause: 'moldau.share.retry.backoff.ms',
  maxRetryPause: 'moldau.share.retry.backoff.max.ms',
  notBefore: 'moldau.share.not.before.enable',
  order: ORDER
} as const

type SettingFlag = keyof typeof SETTING_OF_FLAG
type Flags = ConnectionFlags & Partial<Record<SettingFlag | 'deadLetters', string | boolean>>

const HELP = `
The group need not exist yet. 'moldau config get group:NAME' shows its settings,
and 'moldau config delete group:NAME SETTING' returns one to its default.

Examples:
  moldau group configure billing --dead-letters --retry-pause 5s
  moldau group configure reports consumer.session.timeout.ms=60s`

export function defineConfigure(command: Command): void {
  withConnection(command)
    .description('Change group settings, such as the dead-letter topic and the retry backoff of a queue (share group).')
    .argument('<GROUP>')
    .argument('[name=value...]', 'any group settings', collectSettings)
    .option('--dead-letters [TOPIC]', 'keep failed records in this topic, and create it if needed (default: dlq.GROUP)')
    .option('--no-dead-letters', 'discard failed records')
    .option('--deliveries <N>', 'the maximum number of delivery attempts for a record')
    .option('--retry-pause <TIME>', 'the first retry delay, such as 5s; doubles with each retry; 0 for none', withUnit)
    .option('--max-retry-pause <TIME>', 'the maximum retry delay', withUnit)
    .option('--not-before', 'delay each record until the time in its moldau.not.before header (the default)')
    .option('--no-not-before', 'ignore that header, and deliver such records at once')
    .addOption(
      new Option('--order <ORDER>', "key: deliver each key's records one at a time, in order").choices(['key', 'none'])
    )
    .addHelpText('after', HELP)
    .action(configure)
}

function withUnit(text: string): string {
  if (Number(text) > 0) throw new InvalidArgumentError(`Add a unit: ${text}s or ${text}ms.`)
  return text
}

async function configure(group: string, typed: readonly TypedSetting[], flags: Flags, command: Command): Promise<void> {
  const settings: Record<string, string | null> = Object.fromEntries(typed.map(each => [each.name, each.value]))
  for (const [flag, name] of Object.entries(SETTING_OF_FLAG)) {
    const value = flags[flag as SettingFlag]
    if (value !== undefined) settings[name] = String(value)
  }
  const { deadLetters } = flags
  // A worker would turn dead letters on again if the setting were only removed.
  if (deadLetters === false) settings[DEAD_LETTER_TOPIC] = ''
  const deadLetterTopic = deadLetters === true ? '' : deadLetters || undefined
  if (deadLetterTopic === undefined && Object.keys(settings).length === 0) {
    command.error('error: say what to change, such as --dead-letters, --retry-pause 5s or name=value')
  }
  const lines = await withRemote(flags, remote => configureGroup(remote, group, { settings, deadLetterTopic }))
  for (const line of lines) printLine(line)
}
