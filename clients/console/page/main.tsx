// The layout shared by all views, and the choice of the view for each URL.

import { options, render } from 'preact'
import { useLayoutEffect } from 'preact/hooks'
import type { Overview } from '../contract/contract.ts'
import type { NodeList } from '../contract/nodes.ts'
import { ClusterPage } from './cluster/cluster.tsx'
import { Empty, Loading, Title } from './components/ui.tsx'
import { GroupPage } from './groups/group.tsx'
import { GroupsPage } from './groups/groups.tsx'
import { MirrorsPage } from './mirrors.tsx'
import { Outage } from './outage.tsx'
import { OverviewPage } from './overview.tsx'
import { SubjectPage } from './schemas/subject.tsx'
import { SubjectsPage } from './schemas/subjects.tsx'
import { Account, LoginPage } from './security/login.tsx'
import { SecurityPage } from './security/security.tsx'
import { useData, useLost } from './state/api.ts'
import { extentOf, OutageContext } from './state/outage.ts'
import { linkTo, type Place, usePlace } from './state/router.ts'
import { CallerContext, useSession } from './state/session.ts'
import { visible } from './text/visible.ts'
import { TopicPage } from './topics/topic.tsx'
import { TopicsPage } from './topics/topics.tsx'

const OVERVIEW_MS = 5000
const NODES_MS = 5000
/** The interval for reloading the overview data while another view is open. Other views use little of this data. */
const ELSEWHERE_MS = 60_000

const SECTIONS = [
  ['', 'Overview'],
  ['topics', 'Topics'],
  ['groups', 'Groups'],
  ['schemas', 'Schemas'],
  ['mirrors', 'Mirrors'],
  ['cluster', 'Cluster'],
  ['security', 'Security']
] as const

function Page() {
  const session = useSession()
  const [section] = usePlace().path
  if (session === 'loading') return <Loading />
  if (session === 'missing') return <LoginPage />
  if (section === 'login' && session.caller !== null) return <LoginPage isOptional />
  // The `key` remounts the console when another user logs in, which drops the previous user's data.
  return (
    <CallerContext.Provider value={session.caller}>
      <Console key={session.caller?.principal} bootstrap={session.bootstrap} />
    </CallerContext.Provider>
  )
}

function Console({ bootstrap }: { bootstrap: string }) {
  const place = usePlace()
  const [section = ''] = place.path
  const overview = useData<Overview>('overview', section === '' ? OVERVIEW_MS : ELSEWHERE_MS)
  const { data: nodes } = useData<NodeList>('nodes', NODES_MS)
  const lost = useLost()
  useLayoutEffect(() => {
    scrollTo(0, 0)
  }, [linkTo(place.path)])
  return (
    <>
      <a class="skip" href="#content" onClick={toContent}>
        Skip to the content
      </a>
      <header class="bar">
        <a class="brand" href="#/">
          <img src="console.svg" alt="" width="24" height="24" /> moldau
        </a>
        <nav aria-label="Main">
          {SECTIONS.map(([path, name]) => (
            <a href={linkTo(path === '' ? [] : [path])} aria-current={section === path ? 'page' : undefined}>
              {name}
            </a>
          ))}
        </nav>
        <span class="where" title="The address for clients">
          {bootstrap}
        </span>
        <Account />
      </header>
      <main id="content" tabindex={-1}>
        <Outage data={nodes} lost={lost} isOverview={section === ''} />
        <OutageContext.Provider value={extentOf(nodes, lost !== null)}>
          <View place={place} overview={overview} bootstrap={bootstrap} />
        </OutageContext.Provider>
      </main>
      <footer class="muted page">Time zone: {Intl.DateTimeFormat().resolvedOptions().timeZone}</footer>
    </>
  )
}

/** Moves the focus to the content. A plain link to #content would change the URL fragment, which selects the view. */
function toContent(event: Event): void {
  event.preventDefault()
  document.getElementById('content')?.focus()
}

function View({
  place,
  overview,
  bootstrap
}: {
  place: Place
  bootstrap: string
  overview: ReturnType<typeof useData<Overview>>
}) {
  const [section = '', name] = place.path
  if (section === '') return <OverviewPage {...overview} />
  if (section === 'topics' && name === undefined) return <TopicsPage place={place} bootstrap={bootstrap} />
  if (section === 'topics' && name !== undefined)
    return <TopicPage key={name} topic={name} place={place} bootstrap={bootstrap} />
  if (section === 'groups' && name === undefined) return <GroupsPage place={place} />
  if (section === 'groups' && name !== undefined) return <GroupPage key={name} group={name} bootstrap={bootstrap} />
  if (section === 'schemas' && name === undefined) return <SubjectsPage place={place} bootstrap={bootstrap} />
  if (section === 'schemas' && name !== undefined)
    return <SubjectPage key={name} subject={name} place={place} bootstrap={bootstrap} />
  if (section === 'mirrors') return <MirrorsPage bootstrap={bootstrap} />
  if (section === 'cluster') return <ClusterPage place={place} bootstrap={bootstrap} />
  if (section === 'security') return <SecurityPage place={place} bootstrap={bootstrap} />
  return (
    <>
      <Title text="Not found" />
      <Empty title="There is no such page.">
        <a href="#/">Go to the overview</a>
      </Empty>
    </>
  )
}

// Clients choose the text of records, groups, subjects and client ids, and messages quote it. So every text is made
// visible here, where no view can forget it. Preact keeps the content of a text node in `props`.
options.vnode = (node: { props: unknown }) => {
  if (typeof node.props === 'string') node.props = visible(node.props)
}
// The browser would restore a position before the view has its data.
history.scrollRestoration = 'manual'

const root = document.getElementById('console')
if (root !== null) {
  root.replaceChildren()
  render(<Page />, root)
}
