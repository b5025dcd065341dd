CREATE TABLE `block` (
	`id` integer PRIMARY KEY NOT NULL,
	`span` integer NOT NULL,
	`first_idx` integer NOT NULL,
	`last_idx` integer NOT NULL,
	`first_offset` integer NOT NULL,
	`next_offset` integer NOT NULL,
	`max_timestamp` integer NOT NULL,
	`sum` integer NOT NULL,
	`entries` blob,
	`batches` blob NOT NULL
);
--> statement-breakpoint
CREATE INDEX `block_by_index` ON `block` (`span`,`last_idx`,`max_timestamp`);--> statement-breakpoint
CREATE INDEX `block_by_offset` ON `block` (`span`,`next_offset`,`max_timestamp`);--> statement-breakpoint
CREATE TABLE `head` (
	`merges` integer NOT NULL,
	`spans` integer NOT NULL,
	`blocks` integer NOT NULL,
	`parts` integer NOT NULL,
	`sum` integer NOT NULL
);
--> statement-breakpoint
CREATE TABLE `span` (
	`id` integer PRIMARY KEY NOT NULL,
	`log` integer NOT NULL,
	`log_id` text NOT NULL,
	`first_idx` integer NOT NULL,
	`last_idx` integer NOT NULL,
	`first_offset` integer NOT NULL,
	`next_offset` integer NOT NULL,
	`max_timestamp` integer NOT NULL,
	`last_term` integer NOT NULL,
	`bytes` integer NOT NULL,
	`cleans` blob
);
--> statement-breakpoint
CREATE TABLE `state` (
	`span` integer NOT NULL,
	`idx` integer NOT NULL,
	`part` integer NOT NULL,
	`last` integer NOT NULL,
	`sum` integer NOT NULL,
	`bytes` blob NOT NULL,
	PRIMARY KEY(`span`, `idx`, `part`)
);
--> statement-breakpoint
CREATE TABLE `witness` (
	`block` integer PRIMARY KEY NOT NULL,
	`marks` blob NOT NULL
);
