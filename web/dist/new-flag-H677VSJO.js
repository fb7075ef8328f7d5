import{a as o,b as r,c as m,d as p}from"./chunk-XTS6JGHJ.js";import"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
