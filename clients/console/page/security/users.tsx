// The SCRAM users: add one, replace a password, delete one.

import { useState } from 'preact/hooks'
import { pathOf } from '../../contract/paths.ts'
import type { NewPassword, User, UserList } from '../../contract/security.ts'
import { ActionDialog, type CommandProps, ListStatus, SearchInput, TextField } from '../components/forms.tsx'
import { type Column, CopyButton, Dialog, Empty, Table, useDialog } from '../components/ui.tsx'
import { request, useData } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { linkTo } from '../state/router.ts'
import { useLoginPostponed } from '../state/session.ts'
import { commandLine, flag } from '../text/terminal.ts'

const REFRESH_MS = 5000

interface DialogProps extends CommandProps {
  /** The user name. Empty when the dialog adds a new user. */
  readonly user: string
}

export function Users({ bootstrap }: { bootstrap: string }) {
  const { data, error, reload } = useData<UserList>('users', REFRESH_MS)
  const mayAlter = usePermissions().cluster('ALTER')
  const [search, setSearch] = useState('')
  const [dialog, setDialog, close] = useDialog<{ view: typeof Delete; user: string }>(reload)
  const columns: readonly Column<User>[] = [
    {
      name: 'User',
      cell: ({ name }) => <a href={linkTo(['security', 'acls'], { search: `User:${name}` })}>{name}</a>
    },
    { name: 'Mechanisms', isMinor: true, cell: each => each.mechanisms.join(', ') },
    {
      name: '',
      cell: ({ name: user }) =>
        mayAlter && (
          <div class="actions">
            <button
              class="small"
              aria-label={`New password for ${user}`}
              onClick={() => setDialog({ view: Password, user })}
            >
              New password
            </button>
            <button
              class="small danger"
              aria-label={`Delete ${user}`}
              onClick={() => setDialog({ view: Delete, user })}
            >
              Delete
            </button>
          </div>
        )
    }
  ]
  const rows = data?.users.filter(each => each.name.toLowerCase().includes(search.trim().toLowerCase()))
  return (
    <>
      <ListStatus data={data} error={error} />
      {rows !== undefined && (
        <>
          <div class="filter">
            <SearchInput label="Search users" value={search} set={setSearch} />
            {mayAlter && (
              <button class="main" onClick={() => setDialog({ view: Password, user: '' })}>
                Add a user
              </button>
            )}
          </div>
          {rows.length === 0 ? (
            <Empty title="No user was found." />
          ) : (
            <Table label="Users" columns={columns} rows={rows} keyOf={(each: User) => each.name} />
          )}
          <p class="muted">Users of SASL PLAIN, of OAuth and of client certificates are not listed here.</p>
        </>
      )}
      {dialog !== null && <dialog.view key="dialog" user={dialog.user} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

function Password({ user, bootstrap, onClose }: DialogProps) {
  const [name, setName] = useState(user)
  const [chosen, setChosen] = useState('')
  const [result, setResult] = useState<NewPassword | null>(null)
  // A user who replaces their own password loses the session. The login form is postponed, because it would hide the
  // new password.
  useLoginPostponed()
  if (result !== null) return <Saved name={name} result={result} onClose={onClose} />
  const isNew = user === ''
  const save = async (): Promise<void> => {
    const body = chosen === '' ? {} : { password: chosen }
    if (isNew) setResult(await request<NewPassword>('POST', 'users', { name: name.trim(), ...body }))
    else setResult(await request<NewPassword>('PATCH', pathOf('user', user), body))
  }
  return (
    <ActionDialog
      title={isNew ? 'Add a user' : `New password for ${user}`}
      verb={isNew ? 'Add' : 'Replace the password'}
      command={commandLine(bootstrap, [
        'user',
        'add',
        (isNew ? name.trim() : user) || 'NAME',
        ...flag('--replace', !isNew),
        ...flag('--password-stdin', chosen !== '')
      ])}
      action={save}
      onClose={onClose}
    >
      {isNew ? (
        <TextField label="Name" required autofocus autocomplete="off" value={name} set={setName} />
      ) : (
        <p>The old password stops working, and the user's connections and sessions end.</p>
      )}
      <TextField
        label="Password"
        hint="Leave it empty to generate a strong one"
        type="password"
        autocomplete="new-password"
        value={chosen}
        set={setChosen}
      />
    </ActionDialog>
  )
}

function Saved({
  name,
  result: { password, snippets },
  onClose
}: {
  name: string
  result: NewPassword
  onClose: () => void
}) {
  return (
    <Dialog title={`The password of ${name} is set`} onClose={onClose}>
      {password !== null && (
        <div class="terminal">
          <span class="label">Copy the password now. It cannot be shown again.</span>
          <code aria-label="Generated password">{password}</code>
          <CopyButton text={password} />
        </div>
      )}
      {Object.entries(snippets).map(([client, text]) => (
        <details class="snippet">
          <summary>Settings for {client}</summary>
          <div class="terminal">
            <span class="label">Replace AUTHORITY.pem with the certificate file of the cluster's authority.</span>
            <code>{text}</code>
            <CopyButton text={text} />
          </div>
        </details>
      ))}
      <footer>
        <button class="main" onClick={onClose}>
          Done
        </button>
      </footer>
    </Dialog>
  )
}

function Delete({ user, bootstrap, onClose }: DialogProps) {
  const [typed, setTyped] = useState('')
  return (
    <ActionDialog
      title={`Delete ${user}`}
      verb="Delete the user"
      isDangerous
      isIncomplete={typed.trim() !== user.trim()}
      command={commandLine(bootstrap, ['user', 'delete', user])}
      action={() => request('DELETE', pathOf('user', user)).then(onClose)}
      onClose={onClose}
    >
      <p>The user can no longer log in, and its connections end. Its ACLs and quotas remain.</p>
      <TextField label="Type the name of the user to confirm" autofocus value={typed} set={setTyped} />
    </ActionDialog>
  )
}
