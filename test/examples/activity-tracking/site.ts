// What is computed over a site's page views: how often each page is seen in ten minutes, and how long each visit lasts.

import { app, count, json } from "rivulet/streams";

export const site = app("site");

// The key is the visitor. Windows go by the time of the view, not by when it arrives.
const views = site.stream("page-views", { value: json<{ page: string }>() });

views
  .groupBy((view) => view.page)
  .window({ size: "10 min", grace: "5 min" })
  .aggregate({ views: count() })
  .view("pages");

// A visit is over when its visitor has been away for a quarter of an hour.
views
  .groupByKey()
  .window({ gap: "15 min", grace: "5 min" })
  .aggregate({ views: count() })
  .view("visits");
