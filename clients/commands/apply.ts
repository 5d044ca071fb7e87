// moldau apply: gives a cluster the nodes, topics, users and ACLs of a file.
import { dirname, resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { decodeText } from '../../broker/config/sources/file-text.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { applyAcls, applyUsers, type Login } from '../admin/apply/access.ts'
import { applyBrokers, applyVoters } from '../admin/apply/nodes.ts'
import { applyTopics } from '../admin/apply/topics.ts'
import { type AclRule, parseWanted } from '../admin/apply/wanted.ts'
import { readInputFile } from '../input-file.ts'
import type { NamedAcl } from '../remote/acls.ts'
import { hasErrorCode, mayPass, type Remote } from '../remote/remote.ts'
import { type ConnectionFlags, withConnection, withRemote } from './base/connection-flags.ts'
import { printLine } from './base/print.ts'
import { repeatUntilDone, waitOption } from './base/waiting.ts'
import { aclsOf, collectHosts, collectOperations, parsePrincipal } from './security/acl-flags.ts'

export function define(command: Command): void {
  withConnection(command)
    .argument('<FILE>', 'JSON with the lists brokers, voters, topics, users and acls')
    .addOption(waitOption('how long to wait for the cluster and the listed nodes'))
    .action(apply)
}

async function apply(path: string, flags: ConnectionFlags & { readonly wait: number }): Promise<void> {
  const { brokers, voters, topics, users, acls: rules } = parseWanted(textOf(path, 'FILE'), path)
  const acls = rules?.flatMap((rule, index) => aclsOfRule(rule, `${path}: /acls/${index}`))
  const logins = users?.map(({ name, passwordFile }) => loginOf(name, resolve(dirname(path), passwordFile)))
  const endMs = performance.now() + flags.wait
  const step = (attempt: (remote: Remote) => Promise<string | null>): Promise<void> =>
    repeatUntilDone(endMs - performance.now(), () => withRemote(flags, attempt).catch(reasonToWait))
  // Rights come first, so that they are taken away even while a node is missing.
  if (acls) await step(remote => applyAcls(remote, acls, printLine).then(() => null))
  if (logins) await step(remote => applyUsers(remote, logins, printLine).then(() => null))
  if (brokers) await step(remote => applyBrokers(remote, brokers, printLine))
  if (voters) await step(remote => applyVoters(remote, voters, printLine))
  if (topics) await step(remote => applyTopics(remote, topics, printLine).then(() => null))
  printLine(`applied ${path}`)
}

function textOf(path: string, title: string): string {
  return decodeText(readInputFile(path, title), `${title} ${path}`).text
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

/** Returns the message of a failure that a starting or restarting cluster causes, and throws any other. */
function reasonToWait(error: unknown): string {
  if (mayPass(error) || hasErrorCode(error, ErrorCode.TOPIC_ALREADY_EXISTS)) return (error as Error).message
  throw error
}
