import{a as o,b as r,c as m,d as p}from"./chunk-G55KS43M.js";import"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
