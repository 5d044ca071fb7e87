// Gives the listed users their passwords and exactly the listed ACLs. A cluster-wide setting remembers what earlier
// runs have listed, so a user that is taken out of the file loses its login and its ACLs, and other users keep theirs.

import { readList } from '../../../broker/config/settings/setting.ts'
import { keepingAdministrator } from '../last-administrator.ts'
import { aclText, addAcls, javaHost, listAcls, type NamedAcl, removeAcls, sorted } from '../requests/acls.ts'
import { ALL_BROKERS, alterSettings, settingsOf } from '../requests/configs.ts'
import type { Remote } from '../requests/remote.ts'
import { deleteUser, listUsers, setPassword } from '../requests/users.ts'
import { type Change, checkMayAlterCluster, type Plan } from './plan.ts'

export interface Login {
  readonly name: string
  readonly password: string
}

const USERS = 'moldau.applied.users'
const PRINCIPALS = 'moldau.applied.principals'

export function planUsers(remote: Remote, logins: readonly Login[]): Promise<Plan> {
  const names = logins.map(each => each.name)
  return remembering(remote, USERS, names, async all => {
    const present = (await listUsers(remote, all)).map(each => each.name)
    const deletion = (name: string): Change => ({
      intended: [`delete the user ${name}`],
      done: [`deleted the user ${name}`],
      check: () => checkMayAlterCluster(remote, `user ${name}`),
      make: () => keepingAdministrator(remote, { deletedUser: name }, () => deleteUser(remote, name))
    })
    const others = logins.filter(each => each.name !== remote.network.user?.name)
    const updates = others.map(each => passwordChange(remote, each, present))
    return [...present.filter(each => !names.includes(each)).map(deletion), ...updates]
  })
}

/** A new password of the user who runs the command closes its connections, so this plan must be the last. */
export async function planOwnPassword(remote: Remote, logins: readonly Login[]): Promise<Plan> {
  const own = logins.find(each => each.name === remote.network.user?.name)
  if (own === undefined) return { changes: [] }
  const present = (await listUsers(remote, [own.name])).map(each => each.name)
  return { changes: [passwordChange(remote, own, present)] }
}

/** A cluster does not reveal whether a password differs, so each one is set. */
function passwordChange(remote: Remote, { name, password }: Login, present: readonly string[]): Change {
  return {
    intended: [present.includes(name) ? `set the password of ${name}` : `create the user ${name}`],
    done: [`set the password of ${name}`],
    check: () => checkMayAlterCluster(remote, `user ${name}`),
    make: () => setPassword(remote, name, password)
  }
}

export function planAcls(remote: Remote, acls: readonly NamedAcl[]): Promise<Plan> {
  const wanted = sorted(acls.map(each => ({ ...each, host: javaHost(each.host) })))
  const principals = wanted.map(each => each.principal)
  const check = () => checkMayAlterCluster(remote, 'ACLs')
  return remembering(remote, PRINCIPALS, principals, async all => {
    const present = (await listAcls(remote)).filter(each => all.includes(each.principal))
    const addition = (permission: NamedAcl['permission']): Change => {
      const added = without(wanted, present).filter(each => each.permission === permission)
      return {
        intended: linesOf('add', added),
        done: linesOf('added', added),
        check,
        make: () => keepingAdministrator(remote, { added }, () => addAcls(remote, added))
      }
    }
    const removed = without(present, wanted)
    const removal = {
      intended: linesOf('remove', removed),
      done: linesOf('removed', removed),
      check,
      make: () => keepingAdministrator(remote, { removed }, () => removeAcls(remote, removed))
    }
    // New denials come first, so that no new right is in force without them.
    return [addition('DENY'), addition('ALLOW'), removal].filter(each => each.done.length > 0)
  })
}

function linesOf(verb: string, acls: readonly NamedAcl[]): string[] {
  return acls.map(each => `${verb}: ${aclText(each)}`)
}

function without(acls: readonly NamedAcl[], others: readonly NamedAcl[]): NamedAcl[] {
  const texts = new Set(others.map(aclText))
  return acls.filter(each => !texts.has(aclText(each)))
}

/** Calls `changesFor` with these names and those of earlier runs, if there are any. All of them stay in `setting` until
 *  the changes have succeeded, so an interrupted run forgets none. */
async function remembering(
  remote: Remote,
  setting: string,
  names: readonly string[],
  changesFor: (all: readonly string[]) => Promise<Change[]>
): Promise<Plan> {
  const storing = (list: readonly string[]): Change => {
    const set = [{ name: setting, value: list.map(encodeURIComponent).join(',') }]
    return {
      intended: [],
      done: [],
      check: () => alterSettings(remote, ALL_BROKERS, set, [], { validateOnly: true }),
      make: () => alterSettings(remote, ALL_BROKERS, set, [])
    }
  }
  const [[stored] = []] = await settingsOf(remote, [ALL_BROKERS], [setting])
  const earlier = readList(stored?.value ?? '').map(decodeURIComponent)
  const listed = [...new Set(names)]
  const all = [...new Set([...earlier, ...names])]
  const changes = all.length === 0 ? [] : await changesFor(all)
  if (all.length > earlier.length) changes.unshift(storing(all))
  if (all.length > listed.length) changes.push(storing(listed))
  return { changes }
}
