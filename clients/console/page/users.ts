// The SCRAM users: add one, replace a password, delete one.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import type { NewPassword, User, UserList } from '../contract/security.ts'
import { request, useData } from './api.ts'
import { ActionDialog, ListStatus, TextField } from './forms.ts'
import { linkTo } from './router.ts'
import { useLoginPostponed } from './session.ts'
import { commandLine, flag } from './terminal.ts'
import { type Column, CopyButton, Dialog, Empty, inputOf, Table } from './ui.ts'

const REFRESH_MS = 5000

interface DialogProps {
  /** The user name. Empty when the dialog adds a new user. */
  readonly user: string
  readonly bootstrap: string
  readonly onClose: () => void
}

export function Users({ bootstrap }: { bootstrap: string }) {
  const { data, error, reload } = useData<UserList>('users', REFRESH_MS)
  const [search, setSearch] = useState('')
  const [dialog, setDialog] = useState<{ view: typeof Delete; user: string } | null>(null)
  const close = (): void => {
    setDialog(null)
    reload()
  }
  const columns: readonly Column<User>[] = [
    {
      name: 'User',
      cell: ({ name }) => html`<a href=${linkTo(['security', 'acls'], { search: `User:${name}` })}>${name}</a>`
    },
    { name: 'Mechanisms', isMinor: true, cell: each => each.mechanisms.join(', ') },
    {
      name: '',
      cell: ({ name: user }) => html`<div class="actions">
        <button class="small" aria-label=${`New password for ${user}`} onClick=${() => setDialog({ view: Password, user })}>New password</button>
        <button class="small danger" aria-label=${`Delete ${user}`} onClick=${() => setDialog({ view: Delete, user })}>Delete</button>
      </div>`
    }
  ]
  const rows = data?.users.filter(each => each.name.toLowerCase().includes(search.toLowerCase()))
  return html`
    <${ListStatus} data=${data} error=${error} />
    ${
      rows !== undefined &&
      html`<div class="filter">
        <input type="search" placeholder="Search by name" aria-label="Search users" value=${search} onInput=${inputOf(setSearch)} />
        <button class="main" onClick=${() => setDialog({ view: Password, user: '' })}>Add a user</button>
      </div>
      ${rows.length === 0 ? html`<${Empty} title="No user was found." />` : html`<${Table} label="Users" columns=${columns} rows=${rows} keyOf=${(each: User) => each.name} />`}
      <p class="muted">Users of SASL PLAIN, of OAuth and of client certificates are not listed here.</p>`
    }
    ${dialog !== null && html`<${dialog.view} key="dialog" user=${dialog.user} bootstrap=${bootstrap} onClose=${close} />`}
  `
}

function Password({ user, bootstrap, onClose }: DialogProps) {
  const [name, setName] = useState(user)
  const [chosen, setChosen] = useState('')
  const [result, setResult] = useState<NewPassword | null>(null)
  // A user who replaces their own password loses the session. The login form is postponed, because it would hide the
  // new password.
  useLoginPostponed()
  if (result !== null) return html`<${Saved} name=${name} result=${result} onClose=${onClose} />`
  const isNew = user === ''
  const save = async (): Promise<void> => {
    const body = chosen === '' ? {} : { password: chosen }
    if (isNew) setResult(await request<NewPassword>('POST', 'users', { name: name.trim(), ...body }))
    else setResult(await request<NewPassword>('PATCH', `users/${encodeURIComponent(user)}`, body))
  }
  return html`<${ActionDialog}
    title=${isNew ? 'Add a user' : `New password for ${user}`}
    verb=${isNew ? 'Add' : 'Replace the password'}
    command=${commandLine(bootstrap, ['user', 'add', name || 'NAME', ...flag('--replace', !isNew), ...flag('--password-stdin', chosen !== '')])}
    action=${save}
    onClose=${onClose}
  >
    ${
      isNew
        ? html`<${TextField} label="Name" required autofocus autocomplete="off" value=${name} set=${setName} />`
        : html`<p>The old password stops working, and the user's sessions in the console end.</p>`
    }
    <${TextField} label="Password" hint="Leave it empty to generate a strong one" type="password" autocomplete="new-password" value=${chosen} set=${setChosen} />
  <//>`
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
  return html`<${Dialog} title=${`The password of ${name} is set`} onClose=${onClose}>
    ${
      password !== null &&
      html`<div class="terminal">
        <span class="label">Copy the password now. It cannot be shown again.</span>
        <code aria-label="Generated password">${password}</code>
        <${CopyButton} text=${password} />
      </div>`
    }
    ${Object.entries(snippets).map(
      ([client, text]) => html`<details class="snippet">
        <summary>Settings for ${client}</summary>
        <div class="terminal">
          <span class="label">Replace AUTHORITY.pem with the certificate file of the cluster's authority.</span>
          <code>${text}</code>
          <${CopyButton} text=${text} />
        </div>
      </details>`
    )}
    <footer><button class="main" onClick=${onClose}>Done</button></footer>
  <//>`
}

function Delete({ user, bootstrap, onClose }: DialogProps) {
  const [typed, setTyped] = useState('')
  return html`<${ActionDialog}
    title=${`Delete ${user}`}
    verb="Delete the user"
    isDangerous
    isIncomplete=${typed !== user}
    command=${commandLine(bootstrap, ['user', 'delete', user])}
    action=${() => request('DELETE', `users/${encodeURIComponent(user)}`).then(onClose)}
    onClose=${onClose}
  >
    <p>The user can no longer log in. Its ACLs and quotas remain, and its Kafka clients stay connected until they have to log in again.</p>
    <${TextField} label="Type the name of the user to confirm" autofocus value=${typed} set=${setTyped} />
  <//>`
}
