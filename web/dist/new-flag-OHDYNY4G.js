import{a as o,b as r,c as m,d as p}from"./chunk-GVOIH2RA.js";import"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
