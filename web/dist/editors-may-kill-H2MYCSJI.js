import{a as o}from"./chunk-UKILFS4R.js";import"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{o as letEditorsKill};
