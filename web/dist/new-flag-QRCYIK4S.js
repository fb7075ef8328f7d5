import{a as o,b as r,c as m,d as p}from"./chunk-2KG4AKAD.js";import"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
