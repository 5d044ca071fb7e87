// The deleted topics that the cluster still keeps, and the dialog that brings one back.

import { useState } from 'preact/hooks'
import type { DeletedTopic, DeletedTopicList, Undeleted } from '../../contract/deleted-topics.ts'
import { ActionDialog, Checkbox, type CommandProps } from '../components/forms.tsx'
import { type Column, Dialog, Field, inputOf, Table, useDialog } from '../components/ui.tsx'
import { ApiError, request, useList } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { goTo, linkTo } from '../state/router.ts'
import { bytes, count, time } from '../text/format.ts'
import { commandLine, flag } from '../text/terminal.ts'

const REFRESH_MS = 5000
const SHOWN_MAX = 25

const COLUMNS: readonly Column<DeletedTopic>[] = [
  { name: 'Topic', cell: each => each.topic },
  { name: 'Size of all replicas', isNumber: true, isMinor: true, cell: each => bytes(each.bytes) },
  { name: 'Deleted', cell: each => time(each.deletedMs) },
  {
    name: 'By',
    cell: ({ deletedBy }) => (
      <>
        {deletedBy.principal}{' '}
        <small class="muted">
          {deletedBy.clientId} at {deletedBy.host}
        </small>
      </>
    )
  },
  { name: 'Retained until', isMinor: true, cell: each => time(each.expiresMs) }
]

interface Props {
  readonly matches: (topic: string) => boolean
  readonly bootstrap: string
  /** Called when the dialog closes. */
  readonly onChange?: () => void
}

export function DeletedTopics({ matches, bootstrap, onChange }: Props) {
  const [chosen, setChosen, close] = useDialog<DeletedTopic>(onChange)
  const { data } = useList<DeletedTopicList>('deleted-topics', REFRESH_MS)
  const found = data?.topics.filter(each => matches(each.topic)) ?? []
  return (
    <>
      {found.length > 0 && <List found={found} onChoose={setChosen} />}
      {chosen !== null && <Undelete deleted={chosen} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

function List({ found, onChoose }: { found: DeletedTopic[]; onChoose: (topic: DeletedTopic) => void }) {
  const shown = found.slice(0, SHOWN_MAX)
  const may = usePermissions([...new Set(shown.map(each => each.topic))])
  const mayCreate = may.cluster('CREATE') || may.someTopic('CREATE')
  const action: Column<DeletedTopic> = {
    name: 'Action',
    cell: each =>
      mayCreate &&
      may.topic(each.topic, 'DELETE') && (
        <button aria-label={`Undelete ${each.topic}`} onClick={() => onChoose(each)}>
          Undelete
        </button>
      )
  }
  return (
    <section>
      <h2>Recently deleted</h2>
      <Table
        label="Recently deleted"
        columns={[...COLUMNS, action]}
        rows={shown}
        keyOf={(each: DeletedTopic) => each.topicId}
      />
      {found.length > SHOWN_MAX && <p class="muted">Search to find the other {count(found.length - SHOWN_MAX)}.</p>}
    </section>
  )
}

function Undelete({ deleted: { topic, topicId }, bootstrap, onClose }: CommandProps & { deleted: DeletedTopic }) {
  const [typed, setName] = useState(topic)
  const name = typed.trim()
  const [keepExpired, setKeepExpired] = useState(true)
  const [notes, setNotes] = useState<readonly string[]>([])
  const open = (): void => {
    onClose()
    goTo(linkTo(['topics', name]))
  }
  const undelete = async (): Promise<void> => {
    const path = `deleted-topics/${encodeURIComponent(topic)}/undelete`
    const done = await request<Undeleted>('POST', path, { topicId, as: name, keepExpired }).catch(error => {
      if (keepExpired && error instanceof ApiError && error.message.includes('; upgrade '))
        error.message += '. To undelete it now, clear "Keep expired records".'
      throw error
    })
    if (done.notes.length > 0) setNotes(done.notes)
    else open()
  }
  if (notes.length > 0) {
    return (
      <Dialog title={`${name} is back`} onClose={open}>
        {notes.map(each => (
          <p key={each}>{each}</p>
        ))}
        <footer>
          <button class="main" onClick={open}>
            Show the topic
          </button>
        </footer>
      </Dialog>
    )
  }
  return (
    <ActionDialog
      title={`Undelete ${topic}`}
      verb="Undelete"
      isIncomplete={name === ''}
      command={commandLine(bootstrap, ['topic', 'undelete', topic, ...flag('--keep-expired', keepExpired)], {
        '--id': topicId,
        '--as': name === topic ? '' : name
      })}
      action={undelete}
      onClose={onClose}
    >
      <p>The topic is recovered with its records, settings and group offsets.</p>
      <Field
        label="Name"
        hint="If a new topic with records has taken it, choose another one, or run the command with --replace"
      >
        <input required autofocus spellcheck={false} value={typed} onInput={inputOf(setName)} />
      </Field>
      <Checkbox checked={keepExpired} set={setKeepExpired}>
        Keep expired records (sets retention.ms=-1 if there are any)
      </Checkbox>
    </ActionDialog>
  )
}
