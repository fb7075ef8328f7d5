import{a as o,b as r,c as m,d as p}from"./chunk-43RTS7CD.js";import"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
