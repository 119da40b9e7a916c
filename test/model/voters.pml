/* How the list of voters changes (PROTOCOL.md §6.4): four instances; two votes are needed of two or
   three voters, and three of four. At first all have the same list. Time is left out: a promise may end at any moment, and a
   master that lacks votes without it has stopped by then, for a lease is shorter than a promise. So a
   vote stays where it is until its voter gives it to another instance.

   S1: there is one master at most.

   Mutants: UNLISTED    whoever is heard has a vote, listed or not
            REPLACE     one voter takes the place of another in one step, so that two majorities,
                        one by each list, may have no voter in common
            NO_WAIT     the next change does not wait until a majority has stored the last one
            ANY_STORE   that majority may include a voter whose vote is still with a claimer
            NO_STAMP    a new master does not have the list stored under its own epoch first
            NO_LEARN    a claimer goes by its own list, though its voters have a later one
            EARLY_VOTE  a claim keeps the vote of an instance that it did not list yet. When it
                        lists it, it does not look whether that instance has a later list */
#ifndef TERMS
#define TERMS 3         /* the search ends when the last of them begins */
#endif
#ifndef CHANGES
#define CHANGES 2       /* in one term */
#endif

#define N 4
#define I (_pid/N)
#define K (_pid%N)
#define HAS(set,k) (((set)>>(k))&1)
#define SIZE(set) (HAS(set,0)+HAS(set,1)+HAS(set,2)+HAS(set,3))
#define Q(set) ((set)==15 -> 3 : 2)

byte list[N] = 7;       /* the voters, as each instance has them stored: one bit for each; 7 = 0, 1 and 2 */
byte ver[N];            /* the version of that list: epoch * (CHANGES+1) + number */
byte vote[N];           /* who has the vote of each instance, plus one; 0 = nobody */
bool master[N];
byte term;              /* the latest epoch */
byte before;            /* the list before the master's last step, which it may take back; 0 = none */
byte old;               /* who had the vote before; used within one step */

/* the votes that i has by a list */
#ifdef UNLISTED
#define COUNTS(i,set,k) (vote[k]==(i)+1)
#else
#define COUNTS(i,set,k) (vote[k]==(i)+1 && HAS(set,k))
#endif
#define VOTES(i,set) (COUNTS(i,set,0)+COUNTS(i,set,1)+COUNTS(i,set,2)+COUNTS(i,set,3))

/* whether i keeps the vote of k: a master does, for it may list k later */
#if defined(UNLISTED) || defined(EARLY_VOTE)
#define KEEPS(i,k) true
#else
#define KEEPS(i,k) (master[i] || HAS(list[i],k))
#endif

/* a master that has stopped needs new votes for its next claim */
#define FREE(i,k) vote[k] = (vote[k]==(i)+1 -> 0 : vote[k])

/* how many voters have stored the list of i */
#ifdef NO_WAIT
#define STORED(i) 3
#else
#ifdef ANY_STORE
#define STORES(i,k) (HAS(list[i],k) && ver[k]>=ver[i])
#else
#define STORES(i,k) (HAS(list[i],k) && ver[k]>=ver[i] && vote[k]==(i)+1)
#endif
#define STORED(i) (STORES(i,0)+STORES(i,1)+STORES(i,2)+STORES(i,3))
#endif

/* the next list: k comes, or goes */
#ifdef REPLACE
#define NEXT(set,k) (SIZE(set)==3 && HAS(set,k) -> 15-(1<<(k)) : (set)^(1<<(k)))
#else
#define NEXT(set,k) ((set)^(1<<(k)))
#endif

/* k has a later list, and i may take it: from a voter, or from the master */
#define LATER(i,k) (!master[i] && ver[k]>ver[i] && (HAS(list[i],k) || master[k]))

/* One process for each pair of instances: what may happen between i and k, at any time. */
active [N*N] proctype pair() {
	do
	:: d_step { term<TERMS && vote[K]!=I+1 ->
		printf("%d votes for %d\n", K, I);
#ifndef NO_LEARN
		if
		:: LATER(I,K) -> list[I] = list[K]; ver[I] = ver[K]
		:: else
		fi;
#endif
		old = vote[K];
		vote[K] = (KEEPS(I,K) -> I+1 : 0);
		if
		:: old!=0 && master[old-1] && VOTES(old-1,list[old-1])<Q(list[old-1]) ->
			printf("%d stops\n", old-1);
			master[old-1] = false;
			before = 0;
			FREE(old-1,0); FREE(old-1,1); FREE(old-1,2); FREE(old-1,3)
		:: else
		fi;
		old = 0;
		if
		:: !master[I] && VOTES(I,list[I])>=Q(list[I]) ->
			term++;
			printf("%d reigns, epoch %d, by list %d\n", I, term, list[I]);
			master[I] = true;
			assert(master[0]+master[1]+master[2]+master[3]==1);
#ifdef WITNESS
			assert((list[I]&8)==0);         /* instance 3 is a voter now */
#endif
#ifndef NO_STAMP
			ver[I] = term*(CHANGES+1)
#endif
		:: else
		fi }
	:: d_step { term<TERMS && LATER(I,K) ->
		list[I] = list[K];
		ver[I] = ver[K];
		printf("%d takes list %d from %d\n", I, list[I], K) }
	:: d_step { term<TERMS && master[I] && STORED(I)>=Q(list[I]) && ver[I]<term*(CHANGES+1)+CHANGES &&
		SIZE(NEXT(list[I],K))>=2 && VOTES(I,NEXT(list[I],K))>=Q(NEXT(list[I],K)) ->
		before = (CHANGES>1 -> list[I] : 0);
		list[I] = NEXT(list[I],K);
		ver[I] = (ver[I]<term*(CHANGES+1) -> term*(CHANGES+1)+1 : ver[I]+1);
		printf("%d makes list %d\n", I, list[I]) }
	:: d_step { term<TERMS && I==K && master[I] && before!=0 && ver[I]<term*(CHANGES+1)+CHANGES &&
		VOTES(I,before)>=Q(before) ->
		list[I] = before;
		before = 0;
		ver[I]++;
		printf("%d goes back to list %d\n", I, list[I]) }
	od
}
