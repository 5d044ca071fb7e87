// Gives the listed users their passwords and exactly the listed ACLs. A cluster-wide setting remembers what earlier
// runs have listed, so a user that is taken out of the file loses its login and its ACLs, and other users keep theirs.
import { readList } from '../../../broker/config/settings/setting.ts'
import { aclText, addAcls, javaHost, listAcls, type NamedAcl, removeAcls, sorted } from '../../remote/acls.ts'
import { ALL_BROKERS, alterSettings, settingsOf } from '../../remote/configs.ts'
import type { Remote } from '../../remote/remote.ts'
import { deleteUser, listUsers, setPassword } from '../../remote/users.ts'
import type { Report } from './nodes.ts'

export interface Login {
  readonly name: string
  readonly password: string
}

const USERS = 'moldau.applied.users'
const PRINCIPALS = 'moldau.applied.principals'

export async function applyUsers(remote: Remote, logins: readonly Login[], report: Report): Promise<void> {
  const names = logins.map(each => each.name)
  await remembering(remote, USERS, names, async all => {
    for (const { name } of await listUsers(remote, all)) {
      if (names.includes(name)) continue
      await deleteUser(remote, name)
      report(`deleted the user ${name}`)
    }
    for (const { name, password } of logins) {
      await setPassword(remote, name, password)
      report(`set the password of ${name}`)
    }
  })
}

export async function applyAcls(remote: Remote, acls: readonly NamedAcl[], report: Report): Promise<void> {
  const wanted = sorted(acls.map(each => ({ ...each, host: javaHost(each.host) })))
  const principals = wanted.map(each => each.principal)
  await remembering(remote, PRINCIPALS, principals, async all => {
    const present = (await listAcls(remote)).filter(each => all.includes(each.principal))
    const added = without(wanted, present)
    const removed = without(present, wanted)
    const add = async (permission: NamedAcl['permission']): Promise<void> => {
      const list = added.filter(each => each.permission === permission)
      if (list.length > 0) await addAcls(remote, list)
      for (const acl of list) report(`added: ${aclText(acl)}`)
    }
    // New denials come first, so that no new right is in force without them.
    await add('DENY')
    await add('ALLOW')
    if (removed.length > 0) for (const acl of await removeAcls(remote, removed)) report(`removed: ${aclText(acl)}`)
  })
}

function without(acls: readonly NamedAcl[], others: readonly NamedAcl[]): NamedAcl[] {
  const texts = new Set(others.map(aclText))
  return acls.filter(each => !texts.has(aclText(each)))
}

/** Calls `change` with these names and those of earlier runs, if there are any. All of them stay in `setting` until
 *  `change` has succeeded, so an interrupted run forgets none. */
async function remembering(
  remote: Remote,
  setting: string,
  names: readonly string[],
  change: (all: readonly string[]) => Promise<void>
): Promise<void> {
  const store = (list: readonly string[]): Promise<void> =>
    alterSettings(remote, ALL_BROKERS, [{ name: setting, value: list.map(encodeURIComponent).join(',') }], [])
  const [[stored] = []] = await settingsOf(remote, [ALL_BROKERS], [setting])
  const earlier = readList(stored?.value ?? '').map(decodeURIComponent)
  const listed = [...new Set(names)]
  const all = [...new Set([...earlier, ...names])]
  if (all.length === 0) return
  if (all.length > earlier.length) await store(all)
  await change(all)
  if (all.length > listed.length) await store(listed)
}
