// One subject: its compatibility level, the topics that use it, and one version or the difference between two.

import { Fragment } from 'preact'
import { pathOf } from '../../contract/paths.ts'
import type { Level, Subject, TopicsOfSubject } from '../../contract/schemas.ts'
import { ActionDialog, Choice, type CommandProps, ListStatus, useFields } from '../components/forms.tsx'
import { Fact, inputOf, Title, useDialog } from '../components/ui.tsx'
import { request, useData } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { goTo, linkTo, type Place } from '../state/router.ts'
import { count, NONE, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { Diff } from './diff.tsx'
import { RegisterButton } from './register.tsx'
import { Version } from './version.tsx'
import { LEVEL_MEANINGS, REFRESH_MS } from './words.ts'

/** Finding the topics of a subject may read records of many topics. */
const TOPICS_MS = 300_000

interface SubjectProps {
  readonly subject: string
  readonly place: Place
  readonly bootstrap: string
}

export function SubjectPage({ subject, place, bootstrap }: SubjectProps) {
  const { data, error, reload } = useData<Subject>(pathOf('subject', subject), REFRESH_MS)
  const [isChanging, setChanging, close] = useDialog<true>(reload)
  const may = usePermissions(data?.rightsOf ? [data.rightsOf] : [])
  const mayChange =
    data !== null && (data.rightsOf === null ? may.cluster('ALTER') : may.topic(data.rightsOf, 'ALTER_CONFIGS'))
  const mayRegister =
    data?.mode === 'READWRITE' && (data.rightsOf === null ? may.cluster('ALTER') : may.topic(data.rightsOf, 'WRITE'))
  return (
    <>
      <p class="path">
        <a href={linkTo(['schemas'])}>Schemas</a>
      </p>
      <Title text={subject}>
        {data !== null && (
          <RegisterButton
            subject={subject}
            isExisting
            mayRegister={mayRegister}
            bootstrap={bootstrap}
            onRegistered={reload}
          />
        )}
        {mayChange && <button onClick={() => setChanging(true)}>Change compatibility</button>}
      </Title>
      <ListStatus data={data} error={error} />
      {data !== null && <Facts data={data} />}
      {data !== null && <Versions data={data} place={place} bootstrap={bootstrap} />}
      {data !== null && isChanging && <ChangeLevel data={data} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

function Facts({ data: { subject, versions, compatibility, mode } }: { data: Subject }) {
  return (
    <dl class="facts">
      <Fact name="Versions">{count(versions.length)}</Fact>
      <Fact name="Compatibility">
        {compatibility.level} {!compatibility.isSetHere && <span class="tag">inherited</span>}
        <small>{LEVEL_MEANINGS[compatibility.level as Level]}</small>
      </Fact>
      {mode !== 'READWRITE' && <Fact name="Mode">{mode}</Fact>}
      <div>
        <dt>Topics</dt>
        <Topics subject={subject} />
      </div>
    </dl>
  )
}

const FOUND_BY = { name: '', reference: ' (through a reference)', records: ' (in its newest records)' } as const

function Topics({ subject }: { subject: string }) {
  const { data, error } = useData<TopicsOfSubject>(pathOf('subject', subject, '/topics'), TOPICS_MS)
  if (data === null) return <dd title={error ?? undefined}>{NONE}</dd>
  return (
    <dd>
      {data.topics.length === 0 && 'none found'}
      {data.topics.map(({ topic, foundBy }, index) => (
        <Fragment key={topic}>
          {index > 0 && ', '}
          <a href={linkTo(['topics', topic])}>{topic}</a>
          <span class="muted">{FOUND_BY[foundBy]}</span>
        </Fragment>
      ))}
      {data.unread > 0 && <small>The records of {plural(data.unread, 'further topic')} were not looked at.</small>}
    </dd>
  )
}

function Versions({
  data: { subject, versions },
  place,
  bootstrap
}: {
  data: Subject
  place: Place
  bootstrap: string
}) {
  const version = Number(place.query.get('version')) || (versions.at(-1) as number)
  const from = Number(place.query.get('from')) || null
  const previous = versions.findLast(each => each < version)
  const link = (shown: number, compared: number | null | undefined): string =>
    linkTo(['schemas', subject], { version: String(shown), from: String(compared ?? '') })
  const choose = (chosen: number): void => goTo(link(chosen, from && versions.findLast(each => each < chosen)))
  const options = (selected: number) =>
    [...new Set([...versions, selected])]
      .sort((a, b) => b - a)
      .map(each => (
        <option key={each} value={each}>
          {each}
          {each === versions.at(-1) ? ' (latest)' : versions.includes(each) ? '' : ' (deleted)'}
        </option>
      ))
  return (
    <>
      <nav class="tabs" aria-label="Parts of the subject">
        <a href={link(version, null)} aria-current={from === null ? 'page' : undefined}>
          Schema
        </a>
        {(versions.length > 1 || from !== null) && (
          <a
            href={previous === undefined ? link(versions[1] ?? version, version) : link(version, previous)}
            aria-current={from === null ? undefined : 'page'}
          >
            Changes
          </a>
        )}
      </nav>
      <div class="filter">
        {from !== null && (
          <label class="check">
            From version
            <select value={from} onChange={inputOf(text => goTo(link(version, Number(text))))}>
              {options(from)}
            </select>
          </label>
        )}
        <label class="check">
          {from === null ? 'Version' : 'to version'}
          <select value={version} onChange={inputOf(text => choose(Number(text)))}>
            {options(version)}
          </select>
        </label>
      </div>
      {from === null ? (
        <Version subject={subject} version={version} bootstrap={bootstrap} />
      ) : (
        <Diff key={`${from} ${version}`} subject={subject} from={from} to={version} bootstrap={bootstrap} />
      )}
    </>
  )
}

const LEVEL_OPTIONS = { '': 'Inherited', ...Object.fromEntries(Object.keys(LEVEL_MEANINGS).map(each => [each, each])) }

function ChangeLevel({ data: { subject, compatibility }, bootstrap, onClose }: CommandProps & { data: Subject }) {
  const { isChanged, field } = useFields({ level: compatibility.isSetHere ? compatibility.level : '' })
  const { value: level, set: setLevel } = field('level')
  const save = async (): Promise<void> => {
    if (isChanged) await request('PATCH', pathOf('subject', subject), { compatibility: level || null })
    onClose()
  }
  const flags = level === '' ? { '--unset': 'config' } : { '--compatibility': level }
  return (
    <ActionDialog
      title={`Compatibility of ${subject}`}
      verb="Save"
      command={commandLine(bootstrap, ['schema', 'config', subject], flags)}
      action={save}
      onClose={onClose}
    >
      <Choice
        label="Level"
        hint={LEVEL_MEANINGS[level as Level] ?? 'The level of the context, or else of the registry.'}
        value={level}
        set={setLevel}
        options={LEVEL_OPTIONS}
      />
      <p class="muted">The level applies to new versions. Those that exist are not checked again.</p>
    </ActionDialog>
  )
}
