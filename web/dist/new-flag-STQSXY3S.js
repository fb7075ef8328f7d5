import{a as o,b as r,c as m,d as p}from"./chunk-BZSQVBNR.js";import"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
