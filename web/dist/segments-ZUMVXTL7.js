import{a as o,b as r}from"./chunk-MBCKMK5E.js";import"./chunk-6JR7UJ7P.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{o as Referrers,r as Segments};
