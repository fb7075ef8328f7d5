import{a as o,b as r,c as m,d as p}from"./chunk-EUFMTQBK.js";import"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
