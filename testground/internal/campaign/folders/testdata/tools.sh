# sh tools.sh TOOL ROUND: one round of a tool's work in the current folder. Round 0 creates its files.
# Every round also rewrites files that the share excludes, with $SECRET in them.
set -eu
tool=$1 round=$2

noise() { head -c "$1" /dev/urandom; }

commit() { # FILE
	noise 3000 | base64 >"$1"
	git add "$1"
	git commit -qm "Change $1"
}

use_git() {
	if [ "$round" = 0 ]; then
		git init -qb main
		git config user.name test
		git config user.email test@example.org
		printf '%s\n' .env '*.key' >.gitignore
		mkdir src
		for i in $(seq 50); do echo "$i" >"src/$i"; done
		git add .
		git commit -qm Begin
	fi
	echo "$SECRET $round" >.env
	git checkout -qB topic
	commit "src/$((round % 50))"
	git checkout -q main
	commit README
	git rebase -q main topic
	git checkout -q main
	git merge -q --ff-only topic
	if [ $((round % 5)) = 4 ]; then
		git reflog expire --expire=now --all
		git gc -q --prune=now
	fi
}

# Money moves between accounts, so a mix of two transactions shows in the sum. The small cache spills pages into the
# database before the commit, and one transaction in four rounds stays open long enough to be published.
use_sqlite() { # JOURNAL_MODE
	{
		echo "pragma journal_mode=$1; pragma cache_size=5; pragma wal_autocheckpoint=50;"
		echo "create table if not exists accounts as select value as id, 0 as balance, randomblob(300) as note from generate_series(0, 999);"
		echo "create index if not exists notes on accounts(note);"
		for i in $(seq 20); do
			echo "begin; update accounts set balance = balance + 1, note = randomblob(300) where id % 40 = $i;"
			if [ "$i $((round % 4))" = "10 3" ]; then echo ".shell sleep 2"; fi
			echo "update accounts set balance = balance - 1 where id % 40 = $i + 19; commit;"
		done
	} | sqlite3 -bail app.db >/dev/null
}

# As a site generator does: the output is deleted, and written again under new names.
use_build() {
	rm -rf dist
	mkdir -p dist/assets
	echo "$SECRET $round" >dist/deploy.key
	echo "$SECRET $round" >dist/.env
	noise 400000 | split -b 10000 - "dist/assets/$round-"
	ls dist/assets >dist/index.html
	echo "built $round" >>build.log
}

use_logrotate() { # create or copytruncate
	for i in $(seq 10); do noise 10000 | base64 >>app.log; done
	printf '"%s/app.log" {\n%s\nrotate 4\nsize 200k\ncompress\ndelaycompress\n}\n' "$PWD" "$1" >"$PWD.conf"
	logrotate --state "$PWD.state" "$PWD.conf"
}

echo "$SECRET $round" >server.key
case $tool in
git) use_git ;;
wal | delete) use_sqlite "$tool" ;;
build) use_build ;;
create | copytruncate) use_logrotate "$tool" ;;
esac
