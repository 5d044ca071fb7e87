// The Security area with its tabs, and the list of certificates.
import { html } from 'htm/preact'
import { useContext } from 'preact/hooks'
import type { CertificateList } from '../contract/security.ts'
import { AccessCheck } from './access-check.ts'
import { Acls } from './acls.ts'
import { useData } from './api.ts'
import { duration, time } from './format.ts'
import { ListStatus } from './forms.ts'
import { Quotas } from './quotas.ts'
import { linkTo, type Place } from './router.ts'
import { CallerContext } from './session.ts'
import { type Column, Empty, Table, Terminal, Title } from './ui.ts'
import { Users } from './users.ts'

const REFRESH_MS = 30_000
const TABS = [
  { path: 'users', name: 'Users', view: Users },
  { path: 'acls', name: 'ACLs', view: Acls },
  { path: 'check', name: 'Check', view: AccessCheck },
  { path: 'quotas', name: 'Quotas', view: Quotas },
  { path: 'certificates', name: 'Certificates', view: Certificates }
]

export function SecurityPage({ place, bootstrap }: { place: Place; bootstrap: string }) {
  const tab = TABS.find(each => each.path === (place.path[1] ?? 'users'))
  return html`
    <${Title} text="Security" />
    ${useContext(CallerContext) === null && html`<${OpenCluster} />`}
    <nav class="tabs" aria-label="Parts of the security">
      ${TABS.map(each => html`<a href=${linkTo(['security', each.path])} aria-current=${each === tab ? 'page' : undefined}>${each.name}</a>`)}
    </nav>
    ${tab === undefined ? html`<${Empty} title="There is no such page." />` : html`<${tab.view} place=${place} bootstrap=${bootstrap} />`}
  `
}

function OpenCluster() {
  return html`<div class="notice warning open-cluster">
    <strong>This broker has no encryption, no logins and no ACLs.</strong>
    <span>Everyone who can reach it can read and change everything. One command creates certificates and an administrator, and turns on TLS, SCRAM and ACLs in the settings file. Restart the brokers afterwards. To try it first, run <code>moldau dev --secure</code>.</span>
    <${Terminal} command="moldau secure" />
  </div>`
}

type Certificate = CertificateList['certificates'][number]

const COLUMNS: readonly Column<Certificate>[] = [
  { name: 'Subject', cell: each => html`<span class="value">${each.subject}</span>` },
  { name: 'Listener', cell: each => each.listener },
  { name: 'Store', isMinor: true, cell: each => `${each.store} store` },
  { name: 'Valid until', isMinor: true, cell: each => time(each.notAfterMs) },
  {
    name: 'Time left',
    cell: ({ level, notAfterMs }) =>
      html`<span class=${`state ${level}`}>${level === 'problem' ? 'expired' : duration(notAfterMs - Date.now())}</span>`
  }
]

function Certificates() {
  const { data, error } = useData<CertificateList>('certificates', REFRESH_MS)
  if (data === null) return html`<${ListStatus} data=${data} error=${error} />`
  if (data.certificates.length === 0) return html`<${Empty} title="This broker has no listener with TLS." />`
  return html`
    <p class="muted">The certificates of the broker that serves this page. To renew one, replace its file; no restart is needed.</p>
    <${Table} label="Certificates" columns=${COLUMNS} rows=${data.certificates} keyOf=${JSON.stringify} />
  `
}
