// Reads the file of `moldau apply`, and the password files that it names.
import { dirname, resolve } from 'node:path'
import { InvalidArgumentError } from 'commander'
import { decodeText } from '../../broker/config/sources/file-text.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { Login } from '../operations/apply/access.ts'
import type { Declared } from '../operations/apply/steps.ts'
import { type AclRule, parseWanted } from '../operations/apply/wanted.ts'
import { readInputFile } from '../operations/input-file.ts'
import type { NamedAcl } from '../operations/requests/acls.ts'
import { aclsOf, collectHosts, collectOperations, parsePrincipal } from './security/acl-flags.ts'

/** `title` is the argument or option that names the file. Throws ERR_CONFIG. */
export function readDeclared(
  path: string,
  title: string,
  includesUser: (name: string, passwordFile: string) => boolean = () => true
): Declared {
  const { users, acls: rules, ...rest } = parseWanted(textOf(path, title), path)
  const acls = rules?.flatMap((rule, index) => aclsOfRule(rule, `${path}: /acls/${index}`))
  const logins = users?.flatMap(({ name, passwordFile }) => {
    const file = resolve(dirname(path), passwordFile)
    return includesUser(name, file) ? [loginOf(name, file)] : []
  })
  return { ...rest, acls, logins }
}

function textOf(path: string, title: string): string {
  return decodeText(readInputFile(path, title), `${title} ${path}`)
}

function loginOf(name: string, file: string): Login {
  const password = textOf(file, `the password of ${name} in`).replace(/\r?\n$/, '')
  if (password === '') throw new MoldauError('ERR_CONFIG', `the password of ${name} in ${file} is empty`)
  return { name, password }
}

function aclsOfRule(rule: AclRule, origin: string): NamedAcl[] {
  const { user, deny, operations = [], topics = [], groups = [], transactionalIds = [], hosts = ['*'], ...rest } = rule
  try {
    return aclsOf(deny ? 'DENY' : 'ALLOW', parsePrincipal(user), {
      ...rest,
      ...(operations.length > 0 && { operation: collectOperations(operations.join(',')) }),
      topic: topics,
      group: groups,
      transactionalId: transactionalIds,
      host: hosts.flatMap(each => collectHosts(each))
    })
  } catch (error) {
    if (!isFailure(error) && !(error instanceof InvalidArgumentError)) throw error
    throw new MoldauError('ERR_CONFIG', `${origin}: ${error.message}`)
  }
}
