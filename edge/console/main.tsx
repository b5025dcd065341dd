// The console: a frame around one page at a time.
//
//   address.ts -> pages/ -> polling.ts, record-feed.ts -> GET /v1      parts/: what several pages draw
//                        -> actions/ (a form that says what it will do) -> POST, PATCH, DELETE /v1

import { options, render } from "preact";
import { useEffect, useErrorBoundary } from "preact/hooks";
import { followLink, href, path } from "./address.ts";
import { AccessPage } from "./pages/access.tsx";
import { ClusterPage } from "./pages/cluster.tsx";
import { ConnectorPage, ConnectorsPage } from "./pages/connectors.tsx";
import { GroupPage } from "./pages/group.tsx";
import { GroupsPage } from "./pages/groups.tsx";
import { LoginPage } from "./pages/login.tsx";
import { PushPage, SubscriptionPage } from "./pages/push.tsx";
import { SchemasPage, SubjectPage } from "./pages/schemas.tsx";
import { SqlPage } from "./pages/sql.tsx";
import { TopicPage } from "./pages/topic.tsx";
import { TopicsPage } from "./pages/topics.tsx";
import { Notice } from "./parts/action-dialog.tsx";
import { AlertBanner } from "./parts/alerts.tsx";
import { Missing } from "./parts/layout.tsx";
import { Icon, Logo } from "./parts/marks.tsx";
import { ConnectionBanner, NodeList } from "./parts/nodes.tsx";
import { isPaletteOpen, Palette, sections } from "./parts/palette.tsx";
import { isAnonymous, isChecked, session, useSession } from "./session.ts";
import { restoreTheme } from "./theme.ts";
import { visible } from "./visible-text.ts";
import { prefix } from "./prefix.ts";

function Console() {
  const [section = "topics", name] = path.value;
  const isKnown = useSession();
  useEffect(() => {
    document.title = `${visible(name ?? section)} · Rivulet`;
  }, [section, name]);
  if (!isKnown) return null;
  if (section === "login" || (isChecked() && isAnonymous())) return <LoginPage />;
  return (
    <>
      <nav class="rail" aria-label="Console">
        <a class="skip" href="#page">
          Skip to the page
        </a>
        <a class="brand" href={href()}>
          <Logo /> Rivulet
        </a>
        <button class="ask" onClick={() => (isPaletteOpen.value = true)}>
          <Icon name="search" /> <span>Go to</span> <kbd>/</kbd>
        </button>
        <div class="sections">
          {sections().map(([id, title]) => (
            <a key={id} href={href(id)} aria-current={id === section ? "page" : undefined}>
              <Icon name={id} /> {title}
            </a>
          ))}
          <a href={`${prefix}/docs`}>
            <Icon name="api" /> API
          </a>
        </div>
        <NodeList />
      </nav>
      <main id="page" tabIndex={-1}>
        <ConnectionBanner />
        <AlertBanner section={section} />
        {session.value?.insecure && (
          <p class="banner">
            <b>This node is not secured.</b> Anybody who reaches it may read, write and delete
            everything. Start it with --secure.
          </p>
        )}
        <Page key={`${section}/${name}`} section={section} name={name} />
        <Notice />
      </main>
      {isPaletteOpen.value && <Palette />}
    </>
  );
}

function Page({ section, name }: { readonly section: string; readonly name: string | undefined }) {
  const [error] = useErrorBoundary(reportError);
  if (error !== undefined) return <Missing title="This page failed">{String(error)}</Missing>;
  if (section === "topics") return name === undefined ? <TopicsPage /> : <TopicPage name={name} />;
  if (section === "groups") return name === undefined ? <GroupsPage /> : <GroupPage name={name} />;
  if (section === "push")
    return name === undefined ? <PushPage /> : <SubscriptionPage name={name} />;
  if (section === "schemas")
    return name === undefined ? <SchemasPage /> : <SubjectPage name={name} />;
  if (section === "sql") return <SqlPage />;
  if (section === "connectors")
    return name === undefined ? <ConnectorsPage /> : <ConnectorPage name={name} />;
  if (section === "cluster") return <ClusterPage />;
  if (section === "access") return <AccessPage />;
  return <Missing title="No such page">The console has no page at this address.</Missing>;
}

// The props of a text node are its text.
options.vnode = (node: { props: unknown }) => {
  if (typeof node.props === "string") node.props = visible(node.props);
};
document.addEventListener("click", followLink);
restoreTheme();
render(<Console />, document.getElementById("console")!);
