// moldau user: list, add, delete.

import { rmSync } from 'node:fs'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { MoldauError } from '../../../protocol/failure.ts'
import {
  isScram,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  SCRAM_MECHANISMS,
  type ScramMechanism
} from '../../../protocol/scram.ts'
import { keepingAdministrator } from '../../operations/last-administrator.ts'
import { plural } from '../../operations/quantities.ts'
import { listAcls } from '../../operations/requests/acls.ts'
import { addressText } from '../../operations/requests/addresses.ts'
import { type Remote, ResponseError } from '../../operations/requests/remote.ts'
import { deleteUser, generatePassword, listUsers, setPassword } from '../../operations/requests/users.ts'
import { MECHANISM, scramJaas } from '../../operations/secure/client-settings.ts'
import { createFile } from '../../operations/secure/private-files.ts'
import { propertiesText } from '../../operations/secure/properties-edit.ts'
import { commandText } from '../../operations/shell-command.ts'
import { checkUnpadded } from '../../operations/typed-names.ts'
import {
  type ClientProperties,
  type ConnectionFlags,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { readPassword } from '../base/password-input.ts'
import { note, printJson, printLine, printTable } from '../base/print.ts'
import { numberBetween } from '../base/settings-text.ts'

interface AddFlags extends ConnectionFlags, OutputFlags {
  readonly passwordStdin?: boolean
  readonly replace?: boolean
  readonly save?: string
  readonly mechanism?: ScramMechanism
  readonly iterations: number
}

/** Matches the client settings that --save copies from --config to the new user's file. The caller's own key and login
 *  are not copied. */
const SHARED = /^(security\.protocol|ssl\.(truststore\..+|endpoint\.identification\.algorithm))$/

export function define(command: Command): void {
  withOutput(withConnection(command.command('list')))
    .description('List the users that authenticate with SCRAM.')
    .action(list)
  withOutput(withConnection(command.command('add')))
    .description('Add a user. By default, a password is generated and printed once.')
    .argument('<NAME>', 'the name with which the user authenticates', parseName)
    .option('--password-stdin', 'read the password from standard input; on a terminal, prompt without echo')
    .option('--replace', 'replace the password if the user already exists')
    .option('--save <FILE>', "write the user's client properties to a new file, instead of printing the password")
    .addOption(new Option('--mechanism <NAME>', 'only this mechanism, instead of both').choices(SCRAM_MECHANISMS))
    .option(
      '--iterations <N>',
      'the number of SCRAM hash iterations',
      numberBetween(MIN_ITERATIONS, MAX_ITERATIONS),
      MIN_ITERATIONS
    )
    .action(add)
  withConnection(command.command('delete'))
    .description('Delete a user, and end its sessions. Its ACLs and quotas remain.')
    .argument('<NAME>', 'the name of the user', parseName)
    .action(remove)
}

function parseName(text: string): string {
  const name = text.replace(/^User:/, '')
  if (name.trim() === '' || /\p{Cc}/u.test(name)) throw new InvalidArgumentError('Write a name such as alice.')
  return name
}

async function list(flags: ConnectionFlags & OutputFlags): Promise<void> {
  const users = await withRemote(flags, remote => listUsers(remote))
  if (flags.output === 'json') return printJson(users)
  if (users.length === 0) return printLine('There is no SCRAM user.')
  const rows = users.map(({ name, credentials }) => [name, credentials.map(each => each.mechanism).join(', ')])
  printTable(['USER', 'MECHANISMS'], rows)
}

async function add(name: string, flags: AddFlags): Promise<void> {
  const { save, mechanism, iterations } = flags
  const mechanisms = mechanism === undefined ? SCRAM_MECHANISMS : [mechanism]
  const password = flags.passwordStdin ? await readPassword() : generatePassword()
  const existed = await withRemote(flags, async (remote, properties) => {
    const exists = (await listUsers(remote, [name])).length > 0
    if (!exists) checkUnpadded(name)
    if (exists && !flags.replace) {
      throw new MoldauError('ERR_REQUEST_FAILED', `the user ${name} exists; --replace gives it a new password`)
    }
    // Writes the file first, so that a failed write cannot leave behind a user whose password nobody knows.
    if (save !== undefined) createFile(save, await loginText(remote, properties, scramJaas(name, password), mechanism))
    await setPassword(remote, name, password, { mechanisms, iterations }).catch(error => {
      if (save !== undefined) rmSync(save)
      throw error
    })
    return exists
  })
  const shown = flags.passwordStdin || save !== undefined ? null : password
  if (flags.output === 'json') return printJson({ name, mechanisms, password: shown })
  printLine(existed ? `changed the password of ${name}` : `added the user ${name}`)
  if (shown !== null) printLine(`password, shown only now: ${shown}`)
  if (save !== undefined) printLine(`saved the credentials in ${save}, for --config and for Java clients`)
}

async function loginText(
  remote: Remote,
  own: ClientProperties,
  jaas: string,
  mechanism?: ScramMechanism
): Promise<string> {
  if (!/^SASL_/i.test(own.get('security.protocol') ?? '')) {
    throw new MoldauError('ERR_USAGE', '--save reuses the listener of this connection, so --config must use SASL')
  }
  const ownMechanism = own.get('sasl.mechanism') ?? ''
  const { brokers } = await remote.metadata([])
  return propertiesText([
    ['bootstrap.servers', brokers.map(addressText).join(',')],
    ...[...own].filter(([key]) => SHARED.test(key)),
    ['sasl.mechanism', mechanism ?? (isScram(ownMechanism) ? ownMechanism : MECHANISM)],
    ['sasl.jaas.config', jaas]
  ])
}

async function remove(name: string, flags: ConnectionFlags): Promise<void> {
  await withRemote(flags, async remote => {
    // The ACLs are read first, because users can delete themselves.
    const acls = await listAcls(remote, { principal: `User:${name}`, permission: 'ALLOW' }).catch(error => {
      if (error instanceof ResponseError) return []
      throw error
    })
    await keepingAdministrator(remote, { deletedUser: name }, () => deleteUser(remote, name))
    printLine(`deleted the user ${name}`)
    if (acls.length === 0) return
    note(
      `A later user of this name would get the permissions of ${plural(acls.length, 'ACL')}; to prevent that: ${commandText(['acl', 'remove'], [name], ['--all'])}`
    )
  })
}
