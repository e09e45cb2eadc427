// Line icons on a 16-pixel grid.

const RING = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5";

const PATHS = {
  overview: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  brokers: "M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5",
  topics: "M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
  groups: "M1.5 6h4v4h-4zM10.5 2h4v4h-4zM10.5 10h4v4h-4zM5.5 8H8M10.5 4H8v8h2.5",
  schemas:
    "M6 2.5c-3 0-.5 5.5-3.75 5.5C5.5 8 3 13.5 6 13.5M10 2.5c3 0 .5 5.5 3.75 5.5-3.25 0-.75 5.5-3.75 5.5",
  clients: "M2 3h12v8H2zM5.5 14h5M8 11v3",
  moves: "M2.5 5h11M11 2.5L13.5 5 11 7.5M13.5 11h-11M5 8.5L2.5 11 5 13.5",
  links: "M6.5 4.5H5a3.5 3.5 0 0 0 0 7h1.5M9.5 4.5H11a3.5 3.5 0 0 1 0 7H9.5M5.5 8h5",
  transactions: "M4.5 2.5H2v11h2.5M11.5 2.5H14v11h-2.5M5.5 8.25l1.75 1.75 3.25-4",
  user: "M8 2a2.75 2.75 0 1 0 0 5.5A2.75 2.75 0 0 0 8 2M2.75 14c.5-5.3 10-5.3 10.5 0",
  roles:
    "M6 3a2.25 2.25 0 1 0 0 4.5A2.25 2.25 0 0 0 6 3M1.5 13.5c.4-4.7 8.6-4.7 9 0M10.5 3.1a2.25 2.25 0 0 1 0 4.3M12 10c1.4.5 2.3 1.7 2.5 3.5",
  lock: "M3 7h10v7H3zM5.25 7V4.75a2.75 2.75 0 0 1 5.5 0V7M8 10v1",
  quotas: "M3.2 13a6.25 6.25 0 1 1 9.6 0M8 9.5l2.75-3.25",
  audit: "M3 1.75h10v12.5H3zM5.5 5h5M5.5 8h5M5.5 11h3",
  search: "M7 2.25a4.75 4.75 0 1 0 0 9.5a4.75 4.75 0 0 0 0-9.5M10.5 10.5L14 14",
  good: `${RING}M5.25 8.25l2 2 3.5-4.25`,
  warn: "M8 2l6.5 11.5h-13zM8 6.5V9M8 11.25v.1",
  bad: `${RING}M8 4.75V8.5M8 11v.1`,
  info: `${RING}M8 7.5v3.75M8 5v.1`,
  plus: "M8 3v10M3 8h10",
  close: "M4 4l8 8M12 4l-8 8",
  left: "M10 3.5L5.5 8l4.5 4.5",
  right: "M6 3.5L10.5 8 6 12.5",
  up: "M8 12.5v-9M4.5 7L8 3.5 11.5 7",
  down: "M8 3.5v9M4.5 9L8 12.5 11.5 9",
  play: "M4.5 3l8 5-8 5z",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  download: "M8 2v8M5 7l3 3 3-3M2.5 11v2.5h11V11",
  copy: "M5.5 5.5h8v8h-8zM2.5 10.5v-8h8",
  send: "M14 2L2 6.5l5 2.5 2.5 5zM14 2L7 9",
  theme: "M13.5 9.5A5.75 5.75 0 1 1 6.5 2.5a5 5 0 0 0 7 7",
  logout: "M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3",
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
